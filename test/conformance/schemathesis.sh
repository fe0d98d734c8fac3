#!/usr/bin/env bash
# Calls every route of a standalone broker with whatever its own API document allows, and more. Ends with an error when one answers with a fault of the server, or
# otherwise than the document says. Needs Python and its package index.
#   test/conformance/schemathesis.sh [CALLS_PER_ROUTE]     (100: some 20,000 calls)
set -euo pipefail
repository=$(cd "$(dirname "$0")/../.." && pwd)
port=${PORT:-18099}

scratch=$(mktemp -d)
broker=
trap '[ -z "$broker" ] || kill "$broker" 2>/dev/null || true; rm -rf "$scratch"' EXIT

python3 -m venv "$scratch/python"
"$scratch/python/bin/pip" install --quiet schemathesis==4.32.5

node "$repository/packages/cli/bin/daybook.js" standalone --port "$port" --data "$scratch/data" > "$scratch/broker.log" 2>&1 &
broker=$!
for _ in $(seq 100); do
  curl -sf "http://127.0.0.1:$port/readyz" > /dev/null && break
  kill -0 $broker 2> /dev/null || { cat "$scratch/broker.log"; exit 1; }
  sleep 0.2
done

cd "$scratch"
# The timeout only ends a hang: a valid request may load thousands of transaction coordinators.
"$scratch/python/bin/schemathesis" run "http://127.0.0.1:$port/admin/v2/openapi.json" --url "http://127.0.0.1:$port" --phases coverage,fuzzing \
  --request-timeout 120 --exclude-path /admin/v2/brokers/shutdown --max-examples "${1:-100}" --checks not_a_server_error,response_schema_conformance,content_type_conformance,status_code_conformance
