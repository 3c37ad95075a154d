#!/bin/sh
set -e
# The data directories hold signing keys and certificates, so even a purge leaves them in place.
[ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || true
