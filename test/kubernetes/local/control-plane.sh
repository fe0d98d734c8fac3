# Sourced in the cluster's state directory. Starts etcd and the API server, which need no privileges.
services=10.99.0.0/16 started=()

start() { # NAME COMMAND...
  "${@:2}" >"log/$1" 2>&1 &
  started+=("$1:$!")
}

# Retries a command until it succeeds. Exits on a timeout or if a started process has died.
await() {
  local end=$((SECONDS + 240)) one
  until "$@" >/dev/null 2>&1; do
    for one in "${started[@]}"; do kill -0 "${one#*:}" 2>/dev/null || { echo "${one%:*} exited:"; tail -n 5 "log/${one%:*}"; exit 1; }; done
    [ $SECONDS -lt $end ] || { echo "timed out: $*"; exit 1; }
    sleep 1
  done
}

key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30)

# Writes a certificate and the kubeconfig NAME.conf.
identity() { # NAME SUBJECT [OPENSSL OPTIONS]
  openssl req -x509 "${key[@]}" -CA pki/ca.crt -CAkey pki/ca.key -subj "$2" -addext basicConstraints=CA:FALSE "${@:3}" -keyout "pki/$1.key" -out "pki/$1.crt" 2>/dev/null
  cat >"$1.conf" <<Y
apiVersion: v1
kind: Config
clusters: [{ name: local, cluster: { server: "$server", certificate-authority: $PWD/pki/ca.crt } }]
users: [{ name: $1, user: { client-certificate: $PWD/pki/$1.crt, client-key: $PWD/pki/$1.key } }]
contexts: [{ name: local, context: { cluster: local, user: $1 } }]
current-context: local
Y
  chmod 600 "$1.conf"
}

start_control_plane() { # ADDRESS PORT [API SERVER OPTIONS]
  server=https://$1:$2
  mkdir -m 700 pki
  openssl req -x509 "${key[@]}" -subj /CN=test-cluster -keyout pki/ca.key -out pki/ca.crt 2>/dev/null
  openssl genrsa -out pki/accounts.key 2048 2>/dev/null
  identity api /CN=api -addext "subjectAltName=IP:$1,IP:10.99.0.1,DNS:kubernetes.default.svc"
  identity admin /O=system:masters/CN=admin
  local etcd=http://127.0.0.1:$(free_port)
  start etcd etcd --data-dir etcd --unsafe-no-fsync --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls http://127.0.0.1:0
  start api kube-apiserver --etcd-servers="$etcd" --bind-address="$1" --advertise-address="$1" --secure-port="$2" \
    --service-cluster-ip-range=$services --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction \
    --tls-cert-file=pki/api.crt --tls-private-key-file=pki/api.key --client-ca-file=pki/ca.crt \
    --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=pki/accounts.key \
    --service-account-signing-key-file=pki/accounts.key --kubelet-preferred-address-types=InternalIP \
    --kubelet-client-certificate=pki/admin.crt --kubelet-client-key=pki/admin.key "${@:3}"
  export KUBECONFIG=$PWD/admin.conf KUBECACHEDIR=$PWD/cache
  await kubectl get --raw /readyz
}

free_port() {
  node --eval "const s = net.createServer().listen(0, '127.0.0.1', () => { console.log('%s', String(s.address().port)); s.close(); })"
}
