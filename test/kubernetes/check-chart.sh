#!/usr/bin/env bash
# check-chart.sh CONTEXT: installs and upgrades the chart against an API server. No pod runs, so it needs no kubelet.
# The last line is `N passed, N failed`.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
context=${1:?a kubectl context} namespace=daybook-check-$$ chart=deploy/helm/daybook passed=0 failed=0
kube() { kubectl --context "$context" --namespace $namespace "$@"; }
upgrade() { helm --kube-context "$context" --namespace $namespace upgrade --install --reuse-values daybook $chart "$@"; }

check() {
  local output
  if output=$("$@" 2>&1); then passed=$((passed + 1)); else failed=$((failed + 1)) && printf 'FAILED %s\n%s\n' "$*" "$output"; fi
}
refused() { # MESSAGE OPTIONS...
  local output
  ! output=$(upgrade "${@:2}" 2>&1) && grep -F -- "$1" <<<"$output"
}
workloads=(statefulset/daybook-bookie deployment/daybook-{broker,autorecovery})
keys() { kube get secret daybook-keys daybook-cluster --output=jsonpath='{.items[*].data}'; }
render() { helm template daybook $chart --namespace $namespace --skip-tests; }

kube create namespace $namespace >/dev/null && kube create quota no-pods --hard=pods=0,persistentvolumeclaims=0 >/dev/null || exit 1
trap 'kube delete namespace $namespace --wait=false >/dev/null 2>&1' EXIT

manifest=$(render)
check test "$manifest" = "$(render)"
check kube apply --dry-run=server --filename=- <<<"$manifest"
# Without the Prometheus operator's CRDs.
check upgrade --values $chart/values-production.yaml
before=$(keys)
check kube scale "${workloads[@]}" --replicas=7
check upgrade --set 'image.tag=next,broker.ingress.enabled=true,extraEnv[0].name=DAYBOOK_LOG_FORMAT,extraEnv[0].value=text'
check test "$(kube get "${workloads[@]}" --output=jsonpath='{.items[*].spec.replicas}')" = '7 7 7'
check test "${before:-missing}" = "$(keys)"
check kube autoscale deployment/daybook-broker --min=7 --max=9
check upgrade --set broker.replicas=2
check test "$(kube get deployment/daybook-broker --output=jsonpath='{.spec.replicas}')" = 7
check grep -Fq bookie.secret <<<"$before"
check refused 'clusterAuth.mode=permissive first' --set clusterAuth.mode=disabled
check refused 'from 3 to 1' --set zookeeper.replicas=1
check refused 'scale statefulsets/daybook-bookie --replicas=4' --set rbac.create=false,bookie.replicas=4
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
