#!/bin/sh
set -e
# The data directories hold signing keys and certificates, so even a purge leaves them in place.
if [ "$1" = purge ]; then
	for name in control edge standalone; do
		rm -f "$DPKG_ROOT/etc/guardyn/$name.env"
	done
fi
[ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || true
