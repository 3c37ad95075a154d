#!/bin/bash
# Runs after each boot. The server is 192.0.2.1 and 2001:db8::1. Its visitors have the next addresses,
# in their own namespace. The origins listen on port 3000 of 127.0.0.1 and 10.0.0.9.
set -e
ip -batch - <<'END'
netns add visitor
link add server type veth peer name visitor netns visitor
address add 192.0.2.1/24 dev server
address add 2001:db8::1/64 dev server nodad
address add 10.0.0.9/32 dev lo
link set server up
END
ip -netns visitor -batch - <<'END'
address add 192.0.2.2/24 dev visitor
address add 2001:db8::2/64 dev visitor nodad
link set visitor up
END
# As with systemd-resolved, the lookup of the stopped container app gets REFUSED, not NXDOMAIN.
dnsmasq --no-resolv --no-hosts --local=/#/ --server=/app/# --host-record=www.example.com,app.example.com,192.0.2.1
busybox httpd -p 127.0.0.1:3000 -h /srv/app
busybox httpd -p 10.0.0.9:3000 -h /srv/app
