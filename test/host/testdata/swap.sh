#!/bin/bash
# Usage: swap.sh APP_ADDRESS ADMIN_ADDRESS
# Recreates the containers app and admin at these addresses. admin starts first, and visitors keep
# coming before app follows. Only admin responds with 404.
set -e
start() {
	docker run -d --name "$1" --network guardyn_default --ip "$2" app /bin/busybox httpd -f -p 0.0.0.0:80 -h "$3"
}
# The usual traffic has pauses in which a container can start.
visit() {
	ip netns exec visitor curl -s -o /dev/null -w '/ %{http_code}\n' https://www.example.com/ >>/run/visits
}

docker rm -f app admin
visit &
start admin "$2" /bin
curl -sI --retry 30 --retry-delay 1 --retry-connrefused "http://$2/" | grep 404
for _ in 1 2 3; do visit; done
start app "$1" /srv/app
wait
