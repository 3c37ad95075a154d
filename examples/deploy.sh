#!/usr/bin/env bash
# Deploys a new release of an application behind a site. docs/guide/deploy.md explains each step.
# Requires gdn, curl and jq, and the variables GUARDYN_API_URL and GUARDYN_TOKEN.
# Usage: START=PROGRAM STOP=PROGRAM deploy.sh HOST http://ADDRESS:PORT
# Exit codes: 0 deployed; 1 not deployed; 2 invalid usage; 3 both releases run, and a person must decide.
set -uo pipefail

health=${HEALTH:-/up}               # the path that succeeds once the release has started
read -ra pages <<<"${PAGES:-/}"     # the paths to warm up, separated by spaces
page_time=${PAGE_TIME:-0.3}         # seconds within which each of them must respond
ready_timeout=${READY_TIMEOUT:-120} # seconds for the start and the warm-up, and for the zone's other changes to end
grace=${GRACE:-60}                  # seconds for which the release that lost keeps listening

say() { printf '%s\n' "$*" >&2; }
end() { say "${@:2}"; exit "$1"; }
quote() { printf '%q ' "$@"; }

host=${1:-} new=${2:-} id=''
[[ $# == 2 && -n ${START:-} && -n ${STOP:-} && -n ${GUARDYN_API_URL:-} && -n ${GUARDYN_TOKEN:-} ]] ||
	end 2 "usage: set GUARDYN_API_URL, GUARDYN_TOKEN, START and STOP, and run $0 HOST http://ADDRESS:PORT"
# The new origin is compared with the live one, so it must be spelled as Guardyn spells it.
[[ $host =~ ^[a-z0-9][a-z0-9.-]*$ && $new =~ ^https?://([a-z0-9._-]+|\[[0-9a-f:]+\]):[1-9][0-9]*$ ]] ||
	end 2 'usage: write the host and the origin in lower case, and the origin with a port and without a path'
[[ $grace =~ ^(0|[1-9][0-9]*)$ && $ready_timeout =~ ^[1-9][0-9]*$ && $page_time =~ ^[0-9]+(\.[0-9]+)?$ ]] ||
	end 2 'usage: GRACE and READY_TIMEOUT are whole seconds, and PAGE_TIME is seconds, such as 0.3'
message="deploy $host to $new"
move=(gdn site set "$host" --origin "$new" --now)

# live_site prints the site as it is published. gdn site show would print its draft.
live_site() {
	curl -fsS --max-time 30 -H @- "${GUARDYN_API_URL%/}/v1/sites/$host/live" <<<"Authorization: Bearer $GUARDYN_TOKEN" | jq -e .site
}

# open_change prints the ID of an unfinished move to the new release, or of its undo.
open_change() {
	gdn change list --zone "$zone" --open --json |
		jq -r --arg message "$message" --arg id "$id" 'first(.[] | select(.message == $message or .reverts == $id).id)'
}

# await_path requests the path $1 of the new release until it succeeds within $2 seconds, or fails at $deadline.
await_path() {
	local took
	until took=$(curl -gfs -o /dev/null -w '%{time_total}' --max-time $((deadline > SECONDS ? deadline - SECONDS : 1)) \
		-H "Host: $host" "$new$1") && jq -en --argjson took "$took" --argjson limit "$2" '$took <= $limit' >/dev/null; do
		if ((SECONDS >= deadline)); then
			say "$new$1 did not succeed within $2 s"
			return 1
		fi
		sleep 0.2
	done
}

# is_ready succeeds once the new release is healthy and its pages are fast.
is_ready() {
	local deadline=$((SECONDS + ready_timeout)) page
	await_path "$health" "$ready_timeout" || return
	for page in "${pages[@]}"; do
		await_path "$page" "$page_time" || return
	done
}

keep_both() {
	say "$1"
	end 3 "Both $old and $new still run. Stop neither until the checks under \"Finish by hand\" in the guide pass."
}

# require_settled ends the script unless every node uses the origin $1, and is going to stay with it.
require_settled() {
	local open others site status unknown='The control plane does not respond, so the outcome is unknown.'
	local deadline=$((SECONDS + ready_timeout))
	while true; do
		# In this order, a change that ends between two requests shows in the later one.
		open=$(open_change) || keep_both "$unknown"
		others=$(gdn change list --zone "$zone" --open --json 2>/dev/null | jq length) || keep_both "$unknown"
		site=$(live_site) || keep_both "$unknown"
		status=$(gdn status --zone "$zone" --json) || keep_both "$unknown"
		[[ -z $open ]] || keep_both "A change is unfinished. For its outcome, run: gdn change wait $open"
		# Any change of the zone may lead to either release, and during its trial nodes do not serve the live zone.
		jq -e --argjson others "$others" '.delivery | .absent == null and ($others > 0 or .serving < .nodes)' <<<"$status" >/dev/null || break
		((SECONDS < deadline)) || break
		sleep 0.5
	done
	jq -e --arg origin "$1" '.config.origins == [$origin]' <<<"$site" >/dev/null ||
		keep_both "The live origin is not $1. To see why, run: gdn history --zone $zone"
	jq -e '.delivery | .absent == null and .serving == .nodes' <<<"$status" >/dev/null ||
		keep_both "A node is absent, behind or on trial, and may use either release. To follow it, run: gdn status --zone $zone"
	((others == 0)) || keep_both "Other changes of $zone are unfinished. To see them, run: gdn change list --zone $zone --open"
	# The old release is the way back from a new one that fails.
	[[ $1 == "$old" ]] || jq -e --arg host "$host" '
		any(.zones.items[].warnings[]?; .code == "failing_after_change" and .host == $host) or
		any(.problems.items[]?; .severity == "failing" and any(.hosts[]?; . == $host)) | not' <<<"$status" >/dev/null ||
		keep_both "Requests fail with the new release. For the details, run: gdn status --zone $zone"
}

# stop_unused stops the release $1, unless a path or another site of the live zone names it.
stop_unused() {
	local version
	if ! version=$(gdn status --zone "$zone" --json | jq -e .live.version) ||
		! gdn export "$zone" --version "$version" -o "$work/live" &>/dev/null; then
		keep_both 'Could not read the live zone.'
	fi
	if grep -ohE '[][A-Za-z0-9._:-]+' "$work"/live/*.yaml | grep -xF -- "${1#*://}" >/dev/null; then
		keep_both "Another site or path of $zone uses $1. To find it, run: gdn export $zone --version $version -o DIRECTORY"
	fi
	"$STOP" "$1" || end 3 "Could not stop $1. Nothing in $zone uses it."
}

# retire stops the release $1 in favour of $2. A request that began before the switch reaches its origin
# only once its body has arrived, so the release first keeps listening. Meanwhile someone may undo the move.
retire() {
	require_settled "$2"
	say "stopping $1 in $grace s"
	sleep "$grace"
	require_settled "$2"
	stop_unused "$1"
}

site=$(live_site) || end 1 "Could not read the live site $host. Nothing was started."
zone=$(jq -r .zone <<<"$site")
old=$(jq -er '.config.origins | select(length == 1)[0]' <<<"$site") || end 1 "$host must have exactly one origin. Nothing was started."
# An earlier run may have been killed. Its release must be neither restarted nor stopped.
open=$(open_change) || end 1 'Could not read the open changes. Nothing was started.'
[[ -z $open ]] || keep_both "An earlier run is unfinished. For its outcome, run: gdn change wait $open"
if [[ $new == "$old" ]]; then
	"${move[@]}" --dry-run >&2 # it names a change that may still be rolled back
	end 3 "$new is live already, so nothing was started or stopped. See \"Finish by hand\" in the guide."
fi

say "deploying $host: $old → $new"
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
trap 'keep_both "Interrupted. A change continues without this script: gdn change list --zone $zone"' INT TERM
"$START" "$new" || end 1 "Could not start $new. $old still serves."
if ! is_ready; then
	require_settled "$old"
	stop_unused "$new"
	end 1 "Not deployed. $old still serves."
fi

if ! "${move[@]}" -m "$message" --json >"$work/result" 2>"$work/log"; then
	error=$(tail -n 1 "$work/log")
	jq -r '.error, (.effects[]? | "  \(.name) \(.example // ""): \(.before) → \(.after)"),
		(.change.writes // empty | "note: \(.)"), (.hint // empty | "hint: \(.)")' <<<"$error" >&2 || say "$error"
	if jq -e '.code == "rolled_back" or any(.effects[]?; .kind == "repeat")' <<<"$error" >/dev/null; then
		keep_both "This move was taken back before. To repeat it, an operator runs: $(quote "${move[@]}")"
	fi
	# Exit code 1 can also mean partly live or unknown, so retire asks the control plane.
	retire "$new" "$old"
	end 1 "Not deployed. $old still serves."
fi

id=$(jq -er .change.id "$work/result") || keep_both "Another command has published $new."
say "$new is live. To undo that, have $old running, and run: gdn undo $id"
jq -r '.change | (.replay // empty | "checked: \(.)"), (.untried // empty | "not yet requested: \(.)"),
	(.warnings[]? | "warning: \(.)")' "$work/result" >&2
rises=$(jq -r '.change.failures_rose // empty' "$work/result")
[[ -z $rises ]] || keep_both "Failures rose during the trial: $rises"
rollback_until=$(jq -r '.change.bake.rollback_until // empty' "$work/result")
if [[ -n $rollback_until ]]; then
	require_settled "$new"
	end 0 "Deployed. Nodes may return to $old until $rollback_until. After that, if gdn change wait $id succeeds, run: $(quote "$STOP" "$old")"
fi
retire "$old" "$new"
end 0 "Deployed. $old is stopped, so start it again before an undo."
