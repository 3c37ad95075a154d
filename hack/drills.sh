#!/bin/sh
# Publishes harmful and ordinary changes under traffic, on simulated fleets and then on real ones.
#
# Usage: drills.sh REGEXP [FLAG...]   (the flags are for the simulated drills)
set -eu
cd "$(dirname "$0")/.."
cases="Drills/($1)"
shift

TMPDIR=$(hack/tmpdir.sh) go test -C cmd/gdn/internal/fleettest/drill -vet=off -timeout 0 \
	-run "$cases" -drills "$@"

hack/need.sh postgresql
cd test/e2e
go run -tags integration ../../internal/testing/testpg/with-postgres \
	go test -tags integration -vet=off -parallel 4 -timeout 30m -run "Integration$cases" -drills
