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
render() { helm template daybook $chart --namespace $namespace --skip-tests "$@"; }

kube create namespace $namespace >/dev/null && kube create quota no-pods --hard=pods=0,persistentvolumeclaims=0 >/dev/null || exit 1
trap 'kube delete namespace/$namespace validatingadmissionpolicy{,binding}/$namespace-daybook-bookie-{replicas,rollbacks} --wait=false >/dev/null 2>&1' EXIT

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
# No sync or rollback changes the number of bookies. A new value does.
bookies() { kube get statefulset/daybook-bookie --output=jsonpath='{.spec.replicas}'; }
guarded() { ! output=$("$@" 2>&1) && grep -F 'would change the number of bookies' <<<"$output" || { echo "$output" && false; }; }
sync() { render --values $chart/values-production.yaml --show-only templates/bookie.yaml "${@:2}" | kube apply "$1" --force-conflicts="${1#*=}" --filename=-; }
rollback() { "$1" --kube-context "$context" --namespace $namespace rollback daybook "${@:2}"; }
for _ in {1..30}; do guarded kube patch statefulset/daybook-bookie --dry-run=server --patch='{"spec":{"replicas":1}}' >/dev/null && break || sleep 1; done
for side in --server-side={true,false}; do check guarded sync $side; done
check guarded rollback helm 1 --force-conflicts
check guarded rollback helm3 1
check test "$(bookies)" = 7
check helm3 --kube-context "$context" --namespace $namespace upgrade --reuse-values daybook $chart --set bookie.replicas=9
with_nine=$(kube get statefulset/daybook-bookie --output=jsonpath='{.metadata.annotations.daybook/revision}')
check guarded rollback helm3 1
check kube scale statefulset/daybook-bookie --replicas=6
check rollback helm3 1
# The revision that the rollback has replaced is newer than the present manifest.
for helm in helm helm3; do check guarded rollback $helm "$with_nine"; done
check test "$(bookies)" = 6
check sync --server-side=true --set bookie.replicas=6
check sync --server-side=true --set bookie.replicas=4
check test "$(bookies)" = 4
# An upgrade that fails before it reaches the StatefulSet leaves a manifest for the present generation. Here its hook cannot run.
check refused 'pre-upgrade hooks failed' --set bookie.replicas=5 --timeout=2s
failed_upgrade=$(kube get secrets --selector=owner=helm --output=jsonpath='{range .items[*]}{.metadata.labels.version}{"\n"}{end}' | sort -n | tail -n 1)
for helm in helm helm3; do check guarded rollback $helm "$failed_upgrade"; done
check test "$(bookies)" = 4
check helm3 --kube-context "$context" --namespace $namespace upgrade --reuse-values daybook $chart --set bookie.replicas=8
check test "$(bookies)" = 8
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
