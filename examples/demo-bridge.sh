#!/usr/bin/env bash
# Bridge demo, run by make demo-bridge. It starts two local brokers and a three-member bridge, then
# shows a successful rollout, a reverted rollout and a change that cannot be rolled out. It runs
# until Ctrl-C. With CHECK set, it verifies the output of each step and exits.
# Usage: examples/demo-bridge.sh PATH-OF-GDN
# shellcheck source=examples/walk.sh
. "$(dirname "$0")/walk.sh"

say 'Starting two brokers (plant and cloud) and a bridge with three members'
go build -o "$data/broker" ./examples/broker
# Choose free ports in advance, because a restarted process must reuse its port.
ports=()
while [ ${#ports[@]} -lt 5 ]; do
	port=$((12000 + RANDOM % 5000))
	if [[ " ${ports[*]:-} " != *" $port "* ]] && ! (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then ports+=("$port"); fi
done
plant=127.0.0.1:${ports[0]} cloud=127.0.0.1:${ports[1]}
mkfifo "$data/messages" "$data/arrivals"
"$data/broker" -plant "$plant" -cloud "$cloud" -deny 'gdn-cloud-node-c=orders/#' <"$data/messages" >"$data/arrivals" 2>"$data/broker.log" &
pids+=($!)
exec 3>"$data/messages" 4<"$data/arrivals"
message() { # message LINE: publishes LINE to plant and prints the message received by cloud
	echo "plant> $1"
	echo "$1" >&3
	IFS= read -r -t 20 answer <&4 || answer='nothing'
	printf 'cloud< %s\n' "$answer"
}

document() { # document VERSION CLIENT-ID FILTER [ROUTE]
	cat <<TEXT
version: $1
bridge:
  deployment_mode: clustered
  shutdown_timeout: 10s
  drain_timeout: 5s
  cluster: {rollout: coordinated, members: [node-a, node-b, node-c], confirm_window: 14s, soak: 4s}
sessions:
  - {id: plant, kind: mqtt, url: "mqtt://$plant", client_id: $2, queue_limit: 60000, exclusive: true}
  - {id: cloud, kind: mqtt, url: "mqtt://$cloud", client_id: "gdn-cloud-{member}", clean_start: true}
routes:
  - {id: temps, from: {session: plant, topic: "plant/+/temp"}, filter: "$3", to: {session: cloud, topic: "t/{1}"}}
TEXT
	if [ -n "${4:-}" ]; then echo "  - $4"; fi
}
document 1 gdn-plant 'has(payload.c) && payload.c > 0.0' >"$data/first.yaml"
cat "$data/first.yaml"

# The members share a rollout store, but each has a separate configuration file.
export GUARDYN_BRIDGE_ROLLOUT_STORE=sqlite:$data/rollouts.db GUARDYN_BRIDGE_LEASE_STORE=sqlite:$data/leases.db GUARDYN_BRIDGE_TOKEN=demo
run gdn bridge migrate
urls=()
for i in 0 1 2; do
	member=node-$(printf '%b' "\\x$((61 + i))") listen=127.0.0.1:${ports[2 + i]}
	urls+=("http://$listen")
	mkdir "$data/$member"
	# Run the binary directly, not through the shell function, so that signals reach gdn.
	"$program" bridge --member-id "$member" --source "file:$data/$member/bridge.yaml" --initial "$data/first.yaml" \
		--state-dir "$data/$member/state" --listen "$listen" >"$data/$member.log" 2>&1 &
	pids+=($!)
done
export GUARDYN_BRIDGE_URL=${urls[0]}
everywhere() { # everywhere PATTERN: waits until every member's status matches
	local url
	for url in "${urls[@]}"; do
		until_seen "$1" gdn bridge status --url "$url"
	done
}
if ! everywhere 'active, ready.*version 1 .*plant *mqtt *(connected|standby) .* yes.*temps .* yes' >/dev/null; then
	cat "$data"/*.log >&2
	exit 1
fi
run gdn bridge status
want 'active, ready'
want 'version 1 (window)'
message 'plant/press/temp {"c": 61.5}'
want 't/press {"c": 61.5}'

say 'A coordinated rollout: every member tries the change and confirms it'
document 1 gdn-plant 'has(payload.c) && payload.c > 50.0' >"$data/warmer.yaml"
run gdn bridge plan "$data/warmer.yaml"
want 'live-safe'
want '2 unchanged'
run gdn bridge put "$data/warmer.yaml"
want 'saved version 2'
for url in "${urls[@]}"; do
	until_seen 'version 2, confirmed' gdn bridge status --url "$url"
	want 'version 2, confirmed'
done
echo 'plant> plant/press/temp {"c": 40}' # dropped by the filter
echo 'plant/press/temp {"c": 40}' >&3
message 'plant/press/temp {"c": 70}'
want 't/press {"c": 70}'

say 'The broker denies one member a new subscription, so all members revert the change'
document 2 gdn-plant 'has(payload.c) && payload.c > 50.0' '{id: orders, from: {session: cloud, topic: "orders/#", share: bridge}, to: {session: cloud, topic: "accepted/{1}"}}' >"$data/orders.yaml"
run gdn bridge put "$data/orders.yaml"
want 'saved version 3'
for url in "${urls[@]}"; do
	until_seen 'runs +version 2 .*version 3, reverted' gdn bridge status --url "$url"
	want 'version 3, reverted'
done
until_seen 'save it again' gdn bridge status
want 'node-c'
want 'orders/# is not granted'
message 'plant/press/temp {"c": 71}'
want 't/press {"c": 71}'

say 'Changing a durable client ID is rejected, because it would strand queued messages'
document 3 gdn-works 'has(payload.c) && payload.c > 50.0' >"$data/renamed.yaml"
try gdn bridge put "$data/renamed.yaml"
want_code 1
want 'replacement-required'
want 'sessions.plant.client_id'

checked
say 'What to try next, in another terminal'
cat <<TEXT
  export GUARDYN_BRIDGE_URL=${urls[1]} GUARDYN_BRIDGE_TOKEN=demo
  bin/gdn bridge status
  curl -s ${urls[1]}/deephealth
  docs/guide/bridge.md, docs/operations/bridge.md

Ctrl-C stops everything and removes $data.
TEXT
wait "${pids[0]}"
