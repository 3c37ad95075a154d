# A standalone Guardyn server in front of one application. See docs/operations/containers.md.
name: guardyn

services:
  guardyn:
    image: ${IMAGE:-guardyn}
    restart: unless-stopped
    environment:
      # Setting ACME_EMAIL enables automatic certificates, and accepts the CA's terms. Without it, no
      # value is passed, because an empty one would clear the address that the server has saved.
      - GUARDYN_ACME_EMAIL${ACME_EMAIL+=${ACME_EMAIL}}
      # Origins may be containers on the network below.
      - GUARDYN_ALLOWED_ORIGINS=172.30.80.0/24
      - GUARDYN_LISTEN=:7080
      - GUARDYN_CONSOLE_URL=http://127.0.0.1:7080
    ports:
      - "80:80"
      - "443:443"
      - "443:443/udp"
      # The API and the console use plain HTTP, so only this machine may reach them.
      - "127.0.0.1:7080:7080"
    volumes:
      - data:/var/lib/guardyn
    tmpfs:
      - /tmp
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    sysctls:
      net.ipv4.ip_unprivileged_port_start: "0"
    # Open requests get 10 seconds to finish.
    stop_grace_period: 20s

  # Replace this with your application. It needs no published port.
  app:
    image: nginx:stable-alpine
    restart: unless-stopped

networks:
  default:
    # Without this, all IPv6 visitors have the address of the network's gateway. Before Docker 27,
    # the engine also needs the setting ip6tables.
    enable_ipv6: true
    ipam:
      config:
        - subnet: 172.30.80.0/24
        - subnet: fd6b:1c0e:9a47:80::/64

volumes:
  data:
