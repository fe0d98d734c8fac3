#!/usr/bin/env bash
# node.sh STATE N: the init process of one node's namespaces, inside those of init.sh. Killing it stops the node and its pods.
set -euo pipefail
[ $$ = 1 ] || { echo 'use cluster.sh up' >&2; exit 2; }
here=$(dirname "$0") name=node$2
mkdir -p "$1/$name" && cd "$1/$name"
. "$here/control-plane.sh"
. "$here/network.sh"
address=$(node_address "$2") subnet=$(pod_subnet "$2") zones=(- a b c)
gateway=${subnet%.*}.1

# Private copies of the directories that Kubernetes hard-codes.
mkdir -p var/{lib,log} cni sysctl log
mount -t tmpfs run /run; mount --bind var/lib /var/lib; mount --bind var/log /var/log
# Expose only the node's own cgroup subtree.
umount --recursive --lazy /sys/fs/cgroup; mount -t sysfs sysfs /sys; mount -t tmpfs cgroups /sys/fs/cgroup
while IFS=: read -r _ controller _; do
  folder=${controller#name=}; folder=${folder:-unified}
  grep -q "^/sys/fs/cgroup/$folder/" ../cgroups || continue
  mkdir "/sys/fs/cgroup/$folder"
  case $controller in
    '') mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified ;;
    name=*) mount -t cgroup -o "none,$controller" cgroup "/sys/fs/cgroup/$folder" ;;
    *) mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$folder" ;;
  esac
done </proc/self/cgroup
# The kubelet would set these for the whole machine: show it files with the expected values instead.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  path=${setting%=*}; echo "${setting#*=}" >"sysctl/${path##*/}"; mount --bind "sysctl/${path##*/}" "/proc/sys/$path"
done
printf 'nameserver %s\n' $control_plane >resolv.conf; : >no-resolv.conf
[ ! -e /etc/resolv.conf ] || mount --bind resolv.conf /etc/resolv.conf
mount --make-rshared /

# cluster.sh moves the interface here. Pods of other nodes are routed, and there is no default route.
await ip link set eth0 up
hostname "$name"; ip link set lo up; ip address add "$address/24" dev eth0
ip link add pods0 address "02:00:0a:62:00:0$2" type bridge; ip address add "$gateway/20" dev pods0; ip link set pods0 up
ip route add $services dev pods0
for other in $(seq $nodes_max); do [ "$other" = "$2" ] || ip route add "$(pod_subnet "$other")" via "$(node_address "$other")"; done
echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables

cat >cni/10-pods.conflist <<Y
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "bridge", "bridge": "pods0", "hairpinMode": true, "ipam": { "type": "host-local",
  "ranges": [[{ "subnet": "$subnet", "gateway": "$gateway" }]], "routes": [{ "dst": "10.96.0.0/14", "gw": "$gateway" }] } }] }
Y
cat >containerd.toml <<Y
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
Y
# A full host disk must not evict pods or images.
cat >kubelet.yaml <<Y
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: /pods
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true
oomScoreAdj: $(cat /proc/self/oom_score_adj)
volumePluginDir: /var/lib/kubelet/volume-plugins
clusterDNS: [$control_plane]
clusterDomain: cluster.local
resolvConf: $PWD/no-resolv.conf
authentication: { x509: { clientCAFile: $1/pki/ca.crt } }
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
Y

start containerd containerd --config containerd.toml
await ctr version
start kubelet kubelet --config=kubelet.yaml --kubeconfig="../$name.conf" --node-ip="$address" --node-labels="topology.kubernetes.io/zone=zone-${zones[$2]}"
export KUBECONFIG=$1/admin.conf KUBECACHEDIR=$1/cache
await kubectl wait --for=condition=Ready "node/$name" --timeout=5s
# The zeros leave the machine's connection tracking as it is.
start proxy kube-proxy --kubeconfig=../proxy.conf --proxy-mode=iptables --cluster-cidr=$pods --oom-score-adj="$(cat /proc/self/oom_score_adj)" \
  --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
await kubectl --server=https://10.99.0.1 --request-timeout=2s get serviceaccount default
touch ready
wait
