#!/usr/bin/env bash
# A single-node Kubernetes in its own Linux namespaces, with no route out. See docs/internals/kubernetes-tests.md.
#   cluster.sh check                    fails with the reason if this machine cannot run a kubelet
#   cluster.sh prepare                  installs missing tools and builds the base images
#   cluster.sh up                       prepares and starts the cluster
#   cluster.sh load [TAG [CHECKOUT]]    loads daybook:TAG, made from the bundle of a built checkout
#   cluster.sh build [TAG [CHECKOUT]]   loads daybook:TAG, built from source by deploy/Dockerfile
#   cluster.sh exec COMMAND...          runs a command in the cluster's network, with the kubectl context "local"
#   cluster.sh down                     stops the cluster and deletes its volumes and logs
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../tools.sh"
. "$here/images.sh"
state=$(realpath -m "${DAYBOOK_KUBERNETES_STATE:-/tmp/daybook-kubernetes}")

fail() { echo "$1" >&2; exit 1; }

# Fails if the cluster is down, even if the process id has been reused.
init_pid() {
  local outer init
  outer=$(cat "$state/pid") && init=$(tr -d ' ' <"/proc/$outer/task/$outer/children") && [ -n "$init" ] &&
    tr '\0' ' ' <"/proc/$init/cmdline" | grep -qF "/node.sh $state " && echo "$init"
} 2>/dev/null

check() {
  [ "$(id -u)" = 0 ] || fail 'it needs root'
  [ "$(uname -m)" = x86_64 ] && command -v apt-get >/dev/null || fail 'it needs Debian on x86-64'
  [ -w /sys/fs/cgroup/memory/cgroup.procs ] || fail 'it needs writable cgroups of version 1'
  unshare --net --mount --pid --cgroup --fork test -e /proc/sys/net/bridge/bridge-nf-call-iptables ||
    fail 'it needs Linux namespaces and the br_netfilter module'
}

# They are nested in the caller's cgroups, whose limits therefore apply to the cluster.
create_cgroups() {
  local controller own parent group file
  while IFS=: read -r _ controller own; do
    controller=${controller#name=}
    parent=/sys/fs/cgroup/${controller:-unified}${own%/}
    [ -e "$parent/cgroup.procs" ] || continue
    group=$parent/daybook-$(printf %s "$state" | cksum | cut -d' ' -f1)
    mkdir -p "$group/pods"
    echo "$group" >>"$state/cgroups"
    # By default, dozens of processes would share the scheduling weight of one.
    [ ! -e "$group/cpu.shares" ] || echo 4096 >"$group/cpu.shares"
    [ "$controller" = cpuset ] || continue
    for file in {.,pods}/cpuset.{cpus,mems}; do cat "$parent/${file#*/}" >"$group/$file"; done
  done </proc/self/cgroup
}

prepare() {
  check
  ensure_packages containerd runc containernetworking-plugins iptables iproute2 openssl buildah mmdebstrap
  ensure_base_images &
  ensure_helm
  ensure_kubernetes
  wait $!
}

up() {
  ! init_pid >/dev/null || fail "a cluster is already running in $state"
  prepare
  down
  mkdir -m 711 "$state" "$state/log"
  create_cgroups
  (
    echo $BASHPID >"$state/pid"
    while read -r group; do echo $BASHPID >"$group/cgroup.procs"; done <"$state/cgroups"
    exec env -i PATH="$PATH" HOME="$state" setsid unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child \
      --mount-proc --propagation private bash "$here/node.sh" "$state"
  ) >"$state/log/node" 2>&1 </dev/null &
  until [ -e "$state/ready" ]; do
    kill -0 $! 2>/dev/null || fail "the cluster did not start: $(cat "$state/log/node")"
    sleep 0.5
  done
  import_images $pause_image $zookeeper_image
}

down() {
  # Never delete a directory that `up` did not create.
  [ -e "$state/cgroups" ] || return 0
  local init group
  if init=$(init_pid); then
    kill -KILL "$init"
    for _ in {1..300}; do [ -e "/proc/$init" ] || break; sleep 0.2; done
  fi
  while read -r group; do
    for _ in {1..50}; do [ -d "$group" ] || break; find "$group" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.2; done
    [ ! -d "$group" ] || fail "still in use: $group"
  done <"$state/cgroups"
  rm -rf --one-file-system "$state"
}

enter() {
  local init
  init=$(init_pid) || fail "no cluster is running in $state"
  exec nsenter --target "$init" --net "$@"
}

import_images() {
  export_images "$@" | enter --mount --pid -- ctr --namespace k8s.io images import - >/dev/null
}

checkout=${3:-$here/../../..}
image=docker.io/library/daybook:${2:-$(sed -n 's/^appVersion: //p' "$here/../../../deploy/helm/daybook/Chart.yaml")}
case ${1:-} in
  check | prepare | up | down) "$1" ;;
  load) build_from_bundle "$image" "$checkout"; import_images "$image" ;;
  build) build_image "$image" "$checkout" --file "$checkout/deploy/Dockerfile"; import_images "$image" ;;
  exec)
    unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
    export KUBECONFIG=$state/admin.conf KUBECACHEDIR=$state/cache
    enter -- "${@:2}"
    ;;
  *) fail "$(sed -n '2,9s/^# //p' "$0")" ;;
esac
