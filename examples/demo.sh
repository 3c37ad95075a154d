#!/usr/bin/env bash
# Edge demo, run by make demo. It starts gdn dev (a control plane, two nodes and two origins),
# publishes the example zone and tours the features. It runs until Ctrl-C. With CHECK set, it
# verifies the output of each step and exits. Requires curl and dig.
# Usage: examples/demo.sh PATH-OF-GDN
# shellcheck source=examples/walk.sh
. "$(dirname "$0")/walk.sh"

say 'Starting a control plane, two edge nodes and two demo origins'
any=127.0.0.1:0
# Run the binary directly, not through the shell function, so that signals reach gdn.
"$program" dev --data "$data/fleet" --api $any --demo-origin $any --demo-origin2 $any \
	--node1-dns $any --node1-http $any --node1-https $any --node1-admin $any \
	--node2-dns $any --node2-http $any --node2-https $any --node2-admin $any >"$data/dev.log" 2>&1 &
pids+=($!)
until [ -e "$data/fleet/dev.env" ]; do
	if ! kill -0 "${pids[0]}" 2>/dev/null; then
		cat "$data/dev.log" >&2
		echo 'error: gdn dev did not start' >&2
		exit 1
	fi
	sleep 0.1
done
# shellcheck source=/dev/null
. "$data/fleet/dev.env"
sed -n '/^control plane/,/^$/p' "$data/dev.log"
node1=$GUARDYN_NODE1_HTTP node2=$GUARDYN_NODE2_HTTP
zone=example.com
www=www.$zone

say 'Edits are saved, but do not affect traffic until they are applied'
run gdn zone create $zone
run gdn zone import $zone examples/$zone.zone
run cat "$data/fleet/pool.yaml"
run gdn pool set $zone web "$data/fleet/pool.yaml"
run gdn balancer set $zone $www examples/balancer.yaml
run gdn list set $zone office examples/office.yaml

say 'gdn plan shows the pending changes, and gdn apply publishes them as one signed snapshot'
run gdn plan
run gdn apply -m 'first zone' --safe
want 'v1 is live on 2 nodes'

for dns in "$GUARDYN_NODE1_DNS" "$GUARDYN_NODE2_DNS"; do
	say "DNS answers from the node at $dns"
	run dig "@${dns%:*}" -p "${dns##*:}" $zone A
	want 192.0.2.10
	run dig "@${dns%:*}" -p "${dns##*:}" $zone TXT
	want 'says \"hello\"; and means it'
	run dig "@${dns%:*}" -p "${dns##*:}" $www A
	want 127.0.0.1
done
say 'The load balancer alternates between the two origins'
for node in "$node1" "$node2"; do
	run curl -H "Host: $www" "http://$node/" "http://$node/"
	want 'Hello from demo origin 1.'
	want 'Hello from demo origin 2.'
done

say 'Both nodes stop sending requests to an origin that fails its health checks'
run curl -X POST "http://$GUARDYN_DEMO_ORIGIN2/demo/fail"
until_seen ' unhealthy on 2 ' gdn pool status $zone web
want 'unhealthy on 2 (node1, node2)'
for node in "$node1" "$node2"; do
	run curl -H "Host: $www" "http://$node/" "http://$node/"
	want 'Hello from demo origin 1.'
	want_not 'origin 2'
done
run curl -X POST "http://$GUARDYN_DEMO_ORIGIN2/demo/reset"
until_seen ' demo1 .* 2/2 .* demo2 .* 2/2 ' gdn pool status $zone web
want_not 'unhealthy'

say 'Test rules before publishing them'
run cat examples/rules.yaml
run gdn rules set $zone custom examples/rules.yaml
run gdn rules test $zone --request examples/request.yaml
want 'answered 403'
run gdn rules set $zone ratelimit examples/ratelimit.yaml
say 'This change can interrupt traffic, so --safe checks it against recent traffic first'
run gdn apply -m 'scanners, and guessing of passwords' --safe
for node in "$node1" "$node2"; do
	run curl -o /dev/null -w '%{http_code}\n' -H "Host: $www" "http://$node/wp-login.php"
	want 403
done
say 'The rate limit allows five login attempts per minute'
run curl -o /dev/null -w '%{http_code} ' -X POST -H "Host: $www" "http://$node1/login?[1-5]"
want '200 200 200 200 200'
run curl -i -X POST -H "Host: $www" "http://$node1/login"
want 'HTTP/1.1 429 Too Many Requests'
want 'Retry-After: '

say 'HTTPS: the private key is encrypted before upload, and only the nodes can decrypt it'
run gdn tls add $zone $www --cert "$data/fleet/demo.pem" --key "$data/fleet/demo.key"
run gdn settings set $zone always_https=on hsts=30d
run gdn apply -m 'https' --safe
for https in "$GUARDYN_NODE1_HTTPS" "$GUARDYN_NODE2_HTTPS"; do
	run curl -i --cacert "$GUARDYN_DEMO_CA" --connect-to "::$https" "https://$www/"
	want 'HTTP/2 200'
	want 'strict-transport-security: max-age=2592000'
	want 'Hello from demo origin'
done
run curl -i -H "Host: $www" "http://$node1/shop?item=1"
want 'HTTP/1.1 308 Permanent Redirect'
want "Location: https://$www/shop?item=1"
try curl --cacert "$GUARDYN_DEMO_CA" --connect-to "::$GUARDYN_NODE1_HTTPS" "https://api.$zone/"
want 'unrecognized name'

say 'Nodes cache responses when the origin allows it, and a purge removes them'
cached=(curl -i --cacert "$GUARDYN_DEMO_CA" --connect-to "::$GUARDYN_NODE1_HTTPS" "https://$www/cached")
run "${cached[@]}"
want 'cache-status: guardyn; fwd=uri-miss'
run "${cached[@]}"
want 'cache-status: guardyn; hit'
run gdn purge $zone --url "https://$www/cached" --wait
want 'purge applied by 2 nodes'
run "${cached[@]}"
want 'cache-status: guardyn; fwd=uri-miss'

say 'A WebAssembly function handles requests instead of an origin'
run env GOOS=wasip1 GOARCH=wasm go build -ldflags=-s -o "$data/hello.wasm" ./examples/functions/go
run gdn function test $zone hello --module "$data/hello.wasm" --request examples/functions/request.yaml
want "$(printf 'Hello, edge!\nPOST /hello')"
run gdn function add $zone hello "$data/hello.wasm"
run gdn rules set $zone function examples/functions/rules.yaml
run gdn apply -m 'a greeting' --safe --soak 1s
for https in "$GUARDYN_NODE1_HTTPS" "$GUARDYN_NODE2_HTTPS"; do
	run curl --cacert "$GUARDYN_DEMO_CA" --connect-to "::$https" "https://$www/hello?name=visitor"
	want 'Hello, visitor!'
done

say 'A rule would block every visitor: the nodes replay recent traffic and refuse it before serving it'
run cat examples/block-all.yaml
run gdn rules set $zone custom examples/block-all.yaml
try gdn apply -m 'protect the admin pages' --safe
want_code 1
want '→ blocked by custom rule 1'
want 'nothing was published'
run curl --cacert "$GUARDYN_DEMO_CA" --connect-to "::$GUARDYN_NODE1_HTTPS" "https://$www/"
want 'Hello from demo origin'
run gdn rules set $zone custom examples/rules.yaml

say 'The new pool is unreachable. The operator overrides the warning, and every node reverts the trial while a WebSocket stays open'
[ -x "$data/websocket" ] || go build -o "$data/websocket" ./examples/websocket
mkfifo "$data/messages" "$data/answers"
echo "\$ go run ./examples/websocket -host $www -cacert \$GUARDYN_DEMO_CA wss://$GUARDYN_NODE1_HTTPS/websocket"
"$data/websocket" -host $www -cacert "$GUARDYN_DEMO_CA" "wss://$GUARDYN_NODE1_HTTPS/websocket" <"$data/messages" >"$data/answers" 2>&1 &
exec 3>"$data/messages" 4<"$data/answers"
message() { # message TEXT: sends TEXT and prints the reply
	echo "> $1"
	echo "$1" >&3
	IFS= read -r -t 10 answer <&4 || answer='nothing'
	printf '< %s\n' "$answer"
}
message 'before'
want ': before'
printf 'origins:\n  - {name: nobody, address: "127.0.0.1:1"}\n' >"$data/nobody.yaml"
run gdn pool set $zone web "$data/nobody.yaml"
try gdn apply --coordinated --confirm-window 1m --deadline 30s -m 'the new machine' --accept-disruption --accept-impact --wait
want_code 4
want 'was reverted'
message 'after'
want ': after'
exec 3>&-
until_seen 'Hello from demo origin' curl --cacert "$GUARDYN_DEMO_CA" --connect-to "::$GUARDYN_NODE2_HTTPS" "https://$www/" # node2 updates independently
want 'Hello from demo origin'
run gdn pool set $zone web "$data/fleet/pool.yaml"

say 'Nodes, history and status'
run gdn node list
run gdn history
run gdn status
want 'Everything you have saved is live.'

say 'The web console shows the same zones, history and nodes'
run gdn console
want '/console/sign-in?code='

checked
say 'What to try next, in another terminal'
cat <<TEXT
  . $data/fleet/dev.env           # point bin/gdn at this demo
  bin/gdn pool status $zone --watch
  bin/gdn record add $zone hello A 192.0.2.99 && bin/gdn plan && bin/gdn apply --safe -m hello
  bin/gdn zone export $zone
  bin/gdn dev --help              # list the demo origin endpoints
  bin/gdn --help

Ctrl-C stops everything and removes $data.
TEXT
wait "${pids[0]}"
