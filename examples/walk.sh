# shellcheck shell=bash
# Shared helpers for the demo scripts. Source this file from a script whose first argument is the
# path of gdn. It changes to the repository root and creates the directory $data. On exit it stops
# the processes that the script added to $pids and removes $data. It defines say, run, try and
# until_seen, as well as want and checked, which take effect when CHECK is set.
set -euo pipefail
cd "$(dirname "$0")/.."
program=$(realpath "$1")
check=${CHECK:-}
# Ignore another fleet's variables, and keep local requests away from HTTP proxies.
for name in $(compgen -e | grep '^GUARDYN_' || true); do unset "$name"; done
export no_proxy='*'

data=$(mktemp -d)
pids=()
stop() {
	trap - EXIT INT TERM
	exec 3>&- 4<&-
	if [ ${#pids[@]} -gt 0 ]; then
		kill -TERM "${pids[@]}" 2>/dev/null || true
		wait "${pids[@]}" 2>/dev/null || true
	fi
	rm -rf "$data"
}
trap stop EXIT
trap 'stop; exit 130' INT
trap 'stop; exit 143' TERM

say() { printf '\n\033[1m%s\033[0m\n' "$*"; }
[ -t 1 ] || say() { printf '\n%s\n' "$*"; }

gdn() { "$program" "$@"; }
# Show errors, hide the progress meter and time out after ten seconds.
curl() { command curl -sS --max-time 10 "$@"; }
dig() { command dig +short +timeout=5 "$@"; }

# run COMMAND ARGUMENT... prints and runs a command. It stores the output in $answer and the exit
# code in $code. try does the same for a command that is allowed to fail.
run() {
	try "$@"
	if [ "$code" != 0 ]; then
		echo "error: the command exited with status $code" >&2
		exit 1
	fi
}
try() {
	command_line "$@"
	ask "$@"
	[ -z "$answer" ] || printf '%s\n' "$answer"
}
ask() {
	code=0
	answer=$("$@" 2>&1) || code=$?
	answer=${answer//$'\r'/}
}
command_line() {
	local word line='$'
	for word in "$@"; do
		case $word in
		*[!A-Za-z0-9_./:=%@+-]*) line+=" '$word'" ;;
		*) line+=" $word" ;;
		esac
	done
	printf '%s\n' "$line"
}
failed=0
want() { # want TEXT: asserts that the last output contains TEXT
	[ -n "$check" ] || return 0
	case $answer in
	*"$1"*) echo "  ok: $1" ;;
	*) echo "  NOT OK: want $1"; failed=1 ;;
	esac
}
want_not() { # want_not TEXT: asserts that the last output does not contain TEXT
	[ -n "$check" ] || return 0
	case $answer in
	*"$1"*) echo "  NOT OK: do not want $1"; failed=1 ;;
	*) echo "  ok: no $1" ;;
	esac
}
want_code() { # want_code N: asserts that the last command exited with N
	[ -n "$check" ] || return 0
	if [ "$code" = "$1" ]; then echo "  ok: exit status $1"; else echo "  NOT OK: exit status $code, want $1"; failed=1; fi
}
# until_seen PATTERN COMMAND... retries for up to 40 seconds until the output matches, and prints
# only the final output.
until_seen() {
	local pattern=$1 left=200
	shift
	command_line "$@"
	until ask "$@" && [[ $answer =~ $pattern ]] || [ $((left -= 1)) = 0 ]; do sleep 0.2; done
	printf '%s\n' "$answer"
}
checked() { # with CHECK set, reports the result and exits
	[ -n "$check" ] || return 0
	say "$([ $failed = 0 ] && echo 'All checks passed' || echo 'Some checks failed')"
	exit $failed
}
