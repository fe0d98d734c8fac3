#!/usr/bin/env bash
# node.sh STATE: the init process of the cluster's namespaces. Killing it stops the whole cluster.
set -euo pipefail
[ $$ = 1 ] || { echo 'use cluster.sh up' >&2; exit 2; }
here=$(dirname "$0")
cd "$1"
. "$here/control-plane.sh"
address=10.98.0.1 pods=10.98.0.0/16

# Private copies of the directories that Kubernetes hard-codes.
mkdir -p var/{lib,log} cni sysctl volumes
mount -t tmpfs run /run; mount --bind var/lib /var/lib; mount --bind var/log /var/log
# Expose only the cluster's own cgroup subtree.
umount --recursive --lazy /sys/fs/cgroup; mount -t sysfs sysfs /sys; mount -t tmpfs cgroups /sys/fs/cgroup
while IFS=: read -r _ controller _; do
  name=${controller#name=}; name=${name:-unified}
  grep -q "^/sys/fs/cgroup/$name/" cgroups || continue
  mkdir "/sys/fs/cgroup/$name"
  case $controller in
    '') mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified ;;
    name=*) mount -t cgroup -o "none,$controller" cgroup "/sys/fs/cgroup/$name" ;;
    *) mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$name" ;;
  esac
done </proc/self/cgroup
# The kubelet would set these for the whole machine: show it files with the expected values instead.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  name=${setting%=*}; echo "${setting#*=}" >"sysctl/${name##*/}"; mount --bind "sysctl/${name##*/}" "/proc/sys/$name"
done
printf 'nameserver %s\n' $address >resolv.conf; : >no-resolv.conf
[ ! -e /etc/resolv.conf ] || mount --bind resolv.conf /etc/resolv.conf
mount --make-rshared /

# One bridge, no other interface, no default route.
hostname node1; ip link set lo up
ip link add pods0 address 02:00:0a:62:00:01 type bridge; ip address add $address/16 dev pods0; ip link set pods0 up
ip route add $services dev pods0
echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables

cat >cni/10-pods.conflist <<Y
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "bridge", "bridge": "pods0", "hairpinMode": true, "ipam": { "type": "host-local",
  "ranges": [[{ "subnet": "$pods", "rangeStart": "10.98.1.1", "gateway": "$address" }]], "routes": [{ "dst": "$services", "gw": "$address" }] } }] }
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
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: $PWD/no-resolv.conf
authentication: { x509: { clientCAFile: $PWD/pki/ca.crt } }
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
Y
# Addresses are cached for 30 s, as on clusters set up by kubeadm.
cat >Corefile <<Y
.:53 {
  bind $address
  errors
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $PWD/admin.conf local
    ttl 30
  }
  cache {
    success 9984 30
    denial 9984 1 1
  }
}
Y

start containerd containerd --config containerd.toml
start_control_plane $address 6443
identity kubelet /O=system:nodes/CN=system:node:node1
for name in controller-manager scheduler proxy; do identity $name /CN=system:kube-$name; done
start controllers kube-controller-manager --kubeconfig=controller-manager.conf --leader-elect=false --secure-port=0 --use-service-account-credentials \
  --service-account-private-key-file=pki/accounts.key --root-ca-file=pki/ca.crt --flex-volume-plugin-dir=/var/lib/kubelet/volume-plugins --pvclaimbinder-sync-period=3s
start scheduler kube-scheduler --kubeconfig=scheduler.conf --leader-elect=false --secure-port=0
start kubelet kubelet --config=kubelet.yaml --kubeconfig=kubelet.conf --node-ip=$address --node-labels=topology.kubernetes.io/zone=zone-a
start volumes node "$here/volumes.mjs" $address
start dns coredns -conf Corefile
kubectl apply --filename=- <<Y
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: standard, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: daybook.test/folders
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
Y
await kubectl wait --for=condition=Ready node/node1 --timeout=5s
# The zeros leave the machine's connection tracking as it is.
start proxy kube-proxy --kubeconfig=proxy.conf --proxy-mode=iptables --cluster-cidr=$pods --oom-score-adj="$(cat /proc/self/oom_score_adj)" \
  --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
await kubectl --server=https://10.99.0.1 --request-timeout=2s get serviceaccount default
touch ready
wait
