#!/usr/bin/env bash
# with-api-server.sh COMMAND...: runs a command with the kubectl context "local", an API server on loopback without nodes.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd) caller=$PWD
. "$here/../tools.sh"
. "$here/control-plane.sh"
ensure_helm
ensure_kubernetes
state=$(mktemp -d)
trap '{ kill -KILL "${started[@]#*:}"; wait; } 2>/dev/null || true; rm -rf "$state"' EXIT
cd "$state"
mkdir log
start_control_plane 127.0.0.1 "$(free_port)" --endpoint-reconciler-type=none
cd "$caller"
"$@"
