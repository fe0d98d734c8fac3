#!/usr/bin/env bash
# init.sh STATE NODES: the init process of the cluster's namespaces, and its control plane. Killing it stops the whole cluster.
set -euo pipefail
[ $$ = 1 ] || { echo 'use cluster.sh up' >&2; exit 2; }
here=$(dirname "$0")
cd "$1"
. "$here/control-plane.sh"
. "$here/network.sh"

# Nodes receive the volumes that are mounted here later.
mkdir volumes
mount -t tmpfs run /run
mount --make-rshared /

# One bridge, no other interface, no default route.
hostname control-plane; ip link set lo up
ip link add nodes0 address 02:00:0a:61:00:01 type bridge; ip address add $control_plane/24 dev nodes0; ip link set nodes0 up
for node in $(seq "$2"); do ip route add "$(pod_subnet "$node")" via "$(node_address "$node")"; done
ip route add $services via "$(node_address 1)"

# Addresses are cached for 30 s, as on clusters set up by kubeadm.
cat >Corefile <<Y
.:53 {
  bind $control_plane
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

start_control_plane $control_plane 6443
for node in $(seq "$2"); do identity "node$node" "/O=system:nodes/CN=system:node:node$node"; done
for name in controller-manager scheduler proxy; do identity $name /CN=system:kube-$name; done
start controllers kube-controller-manager --kubeconfig=controller-manager.conf --leader-elect=false --secure-port=0 --use-service-account-credentials \
  --service-account-private-key-file=pki/accounts.key --root-ca-file=pki/ca.crt --flex-volume-plugin-dir=/run/volume-plugins --pvclaimbinder-sync-period=3s
start scheduler kube-scheduler --kubeconfig=scheduler.conf --leader-elect=false --secure-port=0
start volumes node "$here/volumes.mjs" $control_plane
start dns coredns -conf Corefile
kubectl apply --filename=- <<Y
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: standard, annotations: { storageclass.kubernetes.io/is-default-class: "true" } }
provisioner: daybook.test/folders
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: sized }
provisioner: daybook.test/folders
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
Y
await kubectl get serviceaccount default
touch ready
wait
