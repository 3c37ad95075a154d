#!/bin/bash
# Starts an ACME CA, and trusts its root.
set -e
live=/etc/letsencrypt/live/www.example.com
cat >/run/pebble.json <<END
{"pebble": {"listenAddress": "192.0.2.1:14000", "managementListenAddress": "192.0.2.1:15000",
	"certificate": "$live/fullchain.pem", "privateKey": "$live/privkey.pem", "httpPort": 80, "tlsPort": 443}}
END
systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /run/pebble.json -dnsserver 192.0.2.1:53
curl -fs --retry 300 --retry-delay 1 --retry-connrefused https://192.0.2.1:15000/roots/0 >>/etc/ssl/certs/ca-certificates.crt
