#!/usr/bin/env bash
# Runs the admin tests of Apache's Go client against a standalone broker on ports 8080 and 6650, each in a process of its own. Needs Go and a module proxy.
#   test/conformance/go-admin.sh [TEST ...]
set -euo pipefail
source "$(dirname "$0")/standalone.sh"
module=github.com/apache/pulsar-client-go
version=v0.20.0
# Tests of behavior that differs on purpose. They run only when named.
declare -A differences=(
  [TestPeekMessagesWithProperties]='Pulsar creates a missing subscription on a peek, and Daybook responds with 404'
  [TestUpdateDynamicConfigurationWithCustomURL]='it sets a boolean setting to a JSON object, which Daybook refuses with 412'
)

cd "$scratch"
export GOFLAGS=-mod=mod
printf 'module conformance\ngo 1.24\nrequire %s %s\n' "$module" "$version" > go.mod
printf '//go:build tools\n\npackage conformance\n\nimport _ "%s/pulsaradmin/pkg/admin"\n' "$module" > tools.go
go test -c -o admin.test "$module/pulsaradmin/pkg/admin"
tests=$(go list -m -f '{{.Dir}}' "$module")/pulsaradmin/pkg/admin

start_standalone 8080 6650

passed=0
failed=0
# They read files beside them.
cd "$tests"
for name in ${@:-$("$scratch/admin.test" -test.list .)}; do
  if [[ -v differences[$name] && $# -eq 0 ]]; then
    echo "skips  $name: ${differences[$name]}"
  elif "$scratch/admin.test" -test.run "^$name\$" -test.timeout 60s > "$scratch/out" 2>&1; then
    echo "ok     $name"
    passed=$((passed + 1))
  else
    echo "FAILED $name"
    head -40 "$scratch/out"
    failed=$((failed + 1))
  fi
done
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
