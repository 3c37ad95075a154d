#!/bin/sh
set -e
if command -v systemd-sysusers >/dev/null; then
	systemd-sysusers ${DPKG_ROOT:+--root="$DPKG_ROOT"} guardyn.conf
fi
for template in "$DPKG_ROOT"/usr/share/guardyn/env/*.env; do
	file=$DPKG_ROOT/etc/guardyn/${template##*/}
	if [ -e "$template" ] && [ ! -e "$file" ] && [ ! -L "$file" ]; then
		install -m 600 "$template" "$file"
	fi
done
[ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
# The control plane is not restarted, because its database may need "gdn migrate" first.
for unit in guardyn-standalone guardyn-edge; do
	if systemctl --quiet is-active $unit; then
		systemctl reload $unit || echo "$unit still runs the old version; see journalctl -u $unit" >&2
	fi
done
