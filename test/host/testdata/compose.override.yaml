# Adapts the Compose file to a slow guest that has its own CA and no registry.
services:
  guardyn:
    pull_policy: never
    environment:
      - GUARDYN_ACME_DIRECTORY=https://192.0.2.1:14000/dir
    volumes:
      - /etc/ssl/certs/ca-certificates.crt:/etc/ssl/certs/ca-certificates.crt:ro
      - /etc/nginx/htpasswd:/etc/htpasswd:ro
    healthcheck: {interval: 3m, timeout: 2m}
  app:
    image: app
    pull_policy: never
    # Like many applications, it listens only on IPv4.
    command: [/bin/busybox, httpd, -f, -p, "0.0.0.0:80", -h, /srv/app]
    stop_signal: SIGKILL
