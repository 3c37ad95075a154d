#!/bin/sh
# Regenerates the reference pages.
set -eu
cd "$(dirname "$0")/../.."

go run ./tools/commandref >docs/reference/commands.md
go run ./tools/exprref >docs/reference/expressions.md
go run ./tools/metricref >docs/reference/metrics.md
go run ./tools/problemref >docs/reference/problems.md
go test ./controlplane/api -run '^TestRouteReferenceIsCurrent$' -rewrite
go run -C terraform-provider-guardyn ./internal/reference >docs/reference/terraform.md
