#!/usr/bin/env bash
# Usage: tools/scripts/go-install.sh DIR PACKAGE@VERSION
# Installs a Go program in DIR. It uses the network only if the module cache lacks something.
set -euo pipefail
mkdir -p "$1"
GOBIN=$(cd "$1" && pwd)
export GOBIN
export GOGC=${GOGC:-400} # the compiler is faster with more memory

# "go install" asks the proxy about a version even if it has already downloaded it.
GOPROXY="file://$(go env GOMODCACHE)/cache/download" go install "$2" 2>/dev/null && exit
exec "$(dirname "$0")/retry.sh" go install "$2"
