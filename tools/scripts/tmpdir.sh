#!/bin/sh
# Prints the temporary directory for tests: $TMPDIR if set, otherwise /dev/shm if it allows
# executables and has 4 GiB free, otherwise /tmp. The tests call fsync often, which is free in memory.
set -eu
if [ -z "${TMPDIR:-}" ] && probe=$(mktemp /dev/shm/guardyn.XXXXXX 2>/dev/null); then
	chmod +x "$probe"
	free=$(df -k --output=avail /dev/shm 2>/dev/null | tail -n 1)
	if [ -x "$probe" ] && [ "${free:-0}" -ge 4194304 ]; then
		TMPDIR=/dev/shm
	fi
	rm "$probe"
fi
echo "${TMPDIR:-/tmp}"
