#!/bin/sh
# Regenerates the reference pages.
set -eu
cd "$(dirname "$0")/.."

go run ./cmd/gdn/internal/cli/commandref >docs/reference/commands.md
go run ./tools/exprref >docs/reference/expressions.md
go run ./tools/metricref >docs/reference/metrics.md
go run ./tools/problemref >docs/reference/problems.md
go test ./api -run '^TestRouteReferenceIsCurrent$' -rewrite
go run -C terraform-provider-guardyn ./internal/reference >docs/reference/terraform.md
