# Sourced. The addresses of the local cluster. Node N is in zone a, b or c.
control_plane=10.97.0.1 pods=10.98.0.0/16 nodes_max=3
node_address() { echo "10.97.0.1$1"; }
pod_subnet() { echo "10.98.$(($1 * 16)).0/20"; }
