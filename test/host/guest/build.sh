#!/usr/bin/env bash
# Usage: test/host/guest/build.sh
# Builds a Debian 12 guest with systemd, Docker and PostgreSQL, unless it is cached, and prints its directory.
# That holds a kernel (vmlinuz), an initrd and a root file system (base.img), but nothing of Guardyn.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
here=$(cd "$(dirname "$0")" && pwd)
cache=${XDG_CACHE_HOME:-$HOME/.cache}/guardyn
guest=$cache/guest-$(cat "$here"/* | sha256sum | cut -c -12)
if [ -d "$guest" ]; then
	echo "$guest"
	exit
fi

"$here/../../../tools/scripts/need.sh" compose cpio depmod mke2fs mmdebstrap
work=$(mktemp -d "$cache/partial-XXXXXX")
as_root=()
[ "$(id -u)" -eq 0 ] || as_root=(sudo -n)
trap '"${as_root[@]}" rm -rf "$work"' EXIT
mkdir "$work/out"
echo "building the guest in $guest" >&2
"${as_root[@]}" "$here/assemble.sh" "$work" "$cache/compose/bin/docker-compose" >&2
mv -T "$work/out" "$guest"
echo "$guest"
