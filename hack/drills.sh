#!/bin/sh
# Publishes harmful and ordinary changes under traffic, on real fleets.
#
# Usage: drills.sh REGEXP
set -eu
cd "$(dirname "$0")/.."
cases="Drills/($1)"

hack/need.sh postgresql
cd test/e2e
go run -tags integration ../../internal/testing/testpg/with-postgres \
	go test -tags integration -vet=off -parallel 4 -timeout 30m -run "Integration$cases" -drills
