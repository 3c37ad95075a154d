#!/bin/sh
# Lists the statements of the rollout protocol that the tests of ./barrier do not cover, and fails
# if there are any.
set -eu
profile=$(mktemp)
trap 'rm -f "$profile"' EXIT
go test -vet=off -coverprofile="$profile" ./barrier
pure='(authority|check|decide|errors|member|note|review|rollout|stages|step|transition_[a-z]+)'
[ "$(grep -cE "/barrier/$pure\.go:" "$profile")" -gt 300 ] || { echo "$0: the coverage profile lacks the protocol's files; update the file pattern"; exit 1; }
missed=$(grep -E "/barrier/$pure\.go:.* 0\$" "$profile" | cut -d' ' -f1 || true)
[ -z "$missed" ] || { echo "protocol statements without test coverage:"; echo "$missed"; exit 1; }
