#!/bin/bash
# Requests a public and a protected page as a stranger, and appends each result to the file visits.
while sleep 1; do
	for path in / /admin/; do
		status=$(curl -s --max-time 120 -o /dev/null -w '%{http_code}' -H 'Host: www.example.com' "http://203.0.113.80$path")
		echo "$path $status" >>visits
	done
done
