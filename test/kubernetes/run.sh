#!/usr/bin/env bash
# run.sh [OPTIONS] [ROW ...]: runs the chart's acceptance rows, by default all of them on a temporary local cluster.
# The last line is `N passed, N failed`. Options: docs/internals/kubernetes-tests.md.
set -u
cd "$(dirname "$0")/../.." || exit 1
context='' image=build options=() rows=()
while [ $# -gt 0 ]; do
  case $1 in
    --context) context=$2 && shift ;;
    --bundle) image=load ;;
    --megabytes | --suffix) options+=("$1" "$2") && shift ;;
    -*) options+=("$1") ;;
    *) rows+=("$1") ;;
  esac
  shift
done
node scripts/build.mjs --install >/dev/null || exit 1
main=(node test/kubernetes/main.ts "${options[@]}" "${rows[@]}")
[ -z "$context" ] || exec "${main[@]}" --context "$context"

if ! command -v micromamba >/dev/null; then
  printf 'SKIPPED all Kubernetes tests: install micromamba, or pass --context.\n0 passed, 0 failed\n'
  exit 0
fi
cluster=test/kubernetes/local/cluster.sh
if ! reason=$($cluster check 2>&1); then
  echo "SKIPPED the rows, because a kubelet cannot run here: $reason. Checking the chart against an API server only."
  exec test/kubernetes/local/with-api-server.sh test/kubernetes/check-chart.sh local
fi

scratch=$(mktemp -d) && chmod 711 "$scratch" || exit 1
export DAYBOOK_KUBERNETES_STATE=$scratch/cluster
trap '$cluster down && rm -rf "$scratch"' EXIT
trap 'printf "FAILED: interrupted\n0 passed, 1 failed\n"; exit 1' INT TERM
[[ " ${options[*]} " != *' --keep-logs '* ]] || { trap - EXIT; echo "The cluster stays up: DAYBOOK_KUBERNETES_STATE=$scratch/cluster"; }

# release_image ROW RELEASE: builds the image of a release if that row runs.
release_image() {
  [[ " ${rows[*]:-$1} " == *" $1 "* ]] || return 0
  local commit
  commit=$(node test/compatibility/print-commit.ts "$2") || return 1
  mkdir "$scratch/$commit" && git archive "$commit" | tar -xC "$scratch/$commit" && $cluster build "commit-$commit" "$scratch/$commit"
}

# One check of the chart, with row 1, is enough for all parts of a long run.
check_chart() { [[ " ${rows[*]:-1} " != *" 1 "* ]] || $cluster exec test/kubernetes/check-chart.sh local; }

[[ ! " ${rows[*]:-46} " =~ \ 4[67]\  ]] || (. test/kubernetes/tools.sh && ensure_networking) || { echo '0 passed, 1 failed'; exit 1; }
nodes=$("${main[@]}" --print-nodes) && $cluster up "$nodes" && $cluster $image && release_image 32 0.3.0 && release_image 38 latest &&
  check_chart ||
  { echo '0 passed, 1 failed'; exit 1; }
echo "The cluster is ready after $SECONDS s."
$cluster exec "${main[@]}" --context local
