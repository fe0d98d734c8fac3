#!/usr/bin/env bash
# Starts deploy/compose.yaml with Docker Compose, publishes, restarts everything with a changed image, and consumes.
# The engine is a Podman of its own, with the base images of the Kubernetes tests. It needs root, Debian, micromamba and `npm run build`.
# The image is built from the checkout's bundle: the Kubernetes tests cover the Dockerfile's first stage.
set -u
cd "$(dirname "$0")/../.." || exit 1
if [ "$(id -u)" != 0 ] || ! command -v micromamba >/dev/null; then
  printf 'SKIPPED the Compose test: it needs root and micromamba.\n0 passed, 0 failed\n'
  exit 0
fi
. test/kubernetes/tools.sh
. test/kubernetes/local/images.sh

passed=0
step() { # NAME COMMAND...
  "${@:2}" || { printf 'FAILED %s\n%s passed, 1 failed\n' "$1" $passed; exit 1; }
  echo "ok $1 ($SECONDS s)"
  passed=$((passed + 1))
}

within() { # SECONDS COMMAND...
  local end=$((SECONDS + $1))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { "${@:2}"; return; }
    sleep 1
  done
}

scratch=$(mktemp -d) && chmod 711 "$scratch" || exit 1
engine=''
export DOCKER_HOST=unix://$scratch/engine.sock DOCKER_CONFIG=$scratch DOCKER_BUILDKIT=0
export CONTAINERS_CONF=$scratch/containers.conf CONTAINERS_STORAGE_CONF=$scratch/storage.conf
compose() { timeout 300 "$tools/compose/bin/docker-compose" --file deploy/compose.yaml --file "$scratch/override.yaml" "$@"; }

end() {
  local status=$?
  if [ -n "$engine" ]; then
    [ $status = 0 ] || compose logs --tail 10
    quietly compose down --volumes --timeout 0
    kill "$engine" && wait "$engine"
  fi
  umount --recursive --lazy "$scratch/storage/overlay" 2>/dev/null
  rm -rf "$scratch"
}
trap end EXIT
trap 'exit 1' INT TERM

install_tools() {
  ensure_packages podman buildah runc netavark aardvark-dns iptables mmdebstrap && ensure_conda compose docker-compose &&
    (unset CONTAINERS_CONF CONTAINERS_STORAGE_CONF && ensure_base_images)
}

start_engine() {
  cat >"$CONTAINERS_STORAGE_CONF" <<FILE
[storage]
driver = "overlay"
graphroot = "$scratch/storage"
runroot = "$scratch/run"
options.additionalimagestores = ["$tools/images"]
FILE
  # These settings also work without systemd, and where root may not raise its limits.
  cat >"$CONTAINERS_CONF" <<FILE
[containers]
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
tmp_dir = "$scratch/tmp"
# Each exec leaves a process for this many seconds.
exit_command_delay = 5
[network]
network_backend = "netavark"
network_config_dir = "$scratch/networks"
FILE
  podman system service --time 0 "$DOCKER_HOST" >"$scratch/engine.log" 2>&1 &
  engine=$!
  within 20 test -S "$scratch/engine.sock" || { cat "$scratch/engine.log"; return 1; }
}

# The substitute for ZooKeeper's image has no configuration. The engine chooses free ports.
bundle_context "$scratch/context" .
printf 'dataDir=/data\ndataLogDir=/datalog\nclientPort=2181\nadmin.enableServer=false\n' >"$scratch/zoo.cfg"
cat >"$scratch/override.yaml" <<FILE
services:
  keys: { build: { context: $scratch/context, dockerfile: Dockerfile } }
  zookeeper: { volumes: ["$scratch/zoo.cfg:/conf/zoo.cfg:ro"] }
  broker-1: { ports: !override ["127.0.0.1::8080"] }
  broker-2: { ports: !override ["127.0.0.1::8080"] }
FILE

url_of() { echo "http://$(compose port "$1" 8080)"; }
is_healthy() { curl --fail --silent --show-error --max-time 10 --oauth2-bearer "$DAYBOOK_TOKEN" "$(url_of "$1")/admin/v2/brokers/health"; }
daybook() { timeout 60 packages/cli/bin/daybook "${@:2}" --url "$(url_of "$1")"; }

start() {
  quietly compose up --detach && DAYBOOK_TOKEN=$(compose exec -T broker-1 cat /data/admin.token) && export DAYBOOK_TOKEN &&
    within 120 is_healthy broker-1 && within 60 is_healthy broker-2
}
refuses_strangers() { [ "$(curl --silent --max-time 10 --output /dev/null --write-out '%{http_code}' "$(url_of broker-1)/admin/v2/tenants")" = 401 ]; }
publish() { seq 100 | quietly daybook broker-1 produce orders; }
has_new_image() { compose exec -T bookie-1 test -e /daybook/changed; }
consume() { diff <(seq 100) <(daybook broker-2 consume orders --subscription after --position Earliest --count 100); }
all_run() { [ "$(compose ps --status running --services | wc -l)" = 7 ]; }

step 'the tools are installed' install_tools
step 'the engine starts' start_engine
step 'the first start builds the image, and both brokers store messages' start
step 'a request without a token is refused' refuses_strangers
step 'messages are published' publish
step 'the cluster stops' quietly compose down
touch "$scratch/context/daybook/changed"
step 'the cluster starts again' start
step 'it runs an image of the changed checkout' has_new_image
step 'the other broker delivers every message in order' consume
step 'all servers are running' all_run
echo "$passed passed, 0 failed"
