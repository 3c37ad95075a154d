#!/bin/sh
# Publishes harmful and ordinary changes under traffic, on real fleets.
#
# Usage: drills.sh REGEXP
set -eu
cd "$(dirname "$0")/../.."
cases="Drills/($1)"

tools/scripts/need.sh postgresql
cd test/e2e
go run -tags integration ../support/testpg/with-postgres \
	go test -tags integration -vet=off -parallel 4 -timeout 30m -run "Integration$cases" -drills
