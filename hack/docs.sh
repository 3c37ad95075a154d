#!/bin/sh
# Regenerates the reference pages and the alert rules.
set -eu
cd "$(dirname "$0")/.."

go run ./cmd/gdn/internal/cli/commandref >docs/reference/commands.md
go run ./tools/exprref >docs/reference/expressions.md
go run -C terraform-provider-guardyn ./internal/reference >docs/reference/terraform.md
{
	echo '# Generated from docs/operations/alerts.md by "make docs".'
	sed -n '/^```yaml$/,/^```$/{/^```/!p;}' docs/operations/alerts.md
} >packaging/monitoring/alerts.yml
