#!/bin/bash
# Runs the test's scripts, without a terminal. It writes "ready" to the serial port. It then reads
# each script as a line of base64, and writes a line with its exit status and its output in base64.
exec 3<>"$(echo /dev/vport*p1)" || exit
echo ready >&3
while read -r script <&3; do
	base64 -d <<<"$script" >/run/script
	env -i HOME=/root PATH="$PATH" bash -e -o pipefail /run/script </dev/null >/run/output 2>&1 3>&-
	echo "$? $(base64 -w0 /run/output)" >&3
done
