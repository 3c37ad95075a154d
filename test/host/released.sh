#!/usr/bin/env bash
# Usage: test/host/released.sh COMMIT
# Builds the deb of a release, unless it is cached, and prints its path. It has that release's binary,
# units, scripts and settings files, but not its manual. Its version sorts before that of "make dist".
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
cache=${XDG_CACHE_HOME:-$HOME/.cache}/guardyn
deb=$cache/guardyn-$1.deb
if [ ! -e "$deb" ]; then
	mkdir -p "$cache"
	stage=$(mktemp -d "$cache/partial-XXXXXX")
	trap 'rm -rf "$stage"' EXIT
	git archive "$1" | tar -xC "$stage"
	cd "$stage"
	CGO_ENABLED=${CGO_ENABLED:-0} go build -trimpath -buildvcs=false -ldflags=-s ./cmd/gdn
	grep -Ev 'src: (man|completions|copyright|docs)' packaging/nfpm.yaml >nfpm.yaml
	echo 'deb: {compression: none}' >>nfpm.yaml
	VERSION=v0.0.0-g$1 ARCH=amd64 go run "$(sed -n 's/^NFPM *:= //p' Makefile)" package --target release.deb >&2
	mv release.deb "$deb"
fi
echo "$deb"
