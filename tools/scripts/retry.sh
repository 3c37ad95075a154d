#!/usr/bin/env bash
# Usage: tools/scripts/retry.sh COMMAND [ARG...]
# Runs a command that downloads something up to three times, because registries fail now and then.
set -euo pipefail
for pause in 5 20; do
	"$@" && exit
	echo "$1 failed; trying again in $pause seconds" >&2
	sleep "$pause"
done
exec "$@"
