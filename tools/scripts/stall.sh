#!/usr/bin/env bash
# Runs a test binary for "go test -exec", and suspends it at random moments as an overloaded machine
# would. A test that races a real deadline then fails at once, instead of rarely.
#
# Usage: stall.sh SECONDS BINARY [ARG...]
set -u
seconds=$1
shift
"$@" &
child=$!
while sleep "0.$((RANDOM % 6))$((RANDOM % 9 + 1))" && kill -STOP "$child"; do
	sleep "$seconds"
	kill -CONT "$child"
done 2>/dev/null &
staller=$!
trap 'kill "$staller" "$child" 2>/dev/null; kill -CONT "$child" 2>/dev/null' EXIT
wait "$child"
