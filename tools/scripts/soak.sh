#!/bin/sh
# Runs the load, crash and randomised tests at full size.
#
# Usage: soak.sh DURATION   (for each timed test)
set -eu
cd "$(dirname "$0")/../.."
export GUARDYN_TEST_SOAK="$1"

soak() { go test -tags integration -count=1 -timeout 0 "$@"; }

tools/scripts/need.sh h2load java mosquitto npm pgbouncer postgresql
soak ./barrier/sqlstore -run Pooled
soak ./barrier/dynamo
soak -v ./test/e2e -run 'AppliesUnderLoad|ProcessesDie|Coordinated$|CoordinatorsDie|BridgeTraffic'
soak -v ./test/e2e -run 'Renewals|Renewing|Certificate'
soak -v ./test/e2e -run BridgeLosesNothing
soak ./test/delivery -parallel 6 -run 'IntegrationRandomTopologies|IntegrationSlowLink' -topologies 200
tools/scripts/need.sh rabbitmq
soak -v -parallel 8 ./test/delivery -run IntegrationBrokers
go test -count=1 -timeout 0 ./controlplane -run TestNoRaceHistories -model.histories 2000
go test -count=1 -timeout 0 ./test/fleettest -run TestHistoriesOfAbsence -absence.histories 100
go test -count=1 -timeout 0 -p 1 ./...
