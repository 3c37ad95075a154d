#!/usr/bin/env bash
# Runs govulncheck if the vulnerability database is reachable.
set -euo pipefail
tool=$1
if ! curl -fsS --max-time 5 -o /dev/null https://vuln.go.dev/index/modules.json 2>/dev/null; then
	echo "skipping the vulnerability check: https://vuln.go.dev is unreachable"
	exit 0
fi
[ -x bin/govulncheck ] || tools/scripts/go-install.sh bin "$tool"
bin/govulncheck ./...
