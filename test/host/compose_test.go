//go:build dist && linux

package host

import (
	"strings"
	"testing"
)

const (
	containers  = "operations/containers.md"
	inContainer = "docker compose exec guardyn "
)

func (g *guest) awaitContainer() {
	g.await("grep -h Ready /var/lib/docker/containers/*/*.log") // docker logs is too slow to repeat
}

func TestHostCompose(t *testing.T) {
	g := newGuest(t, "")
	g.run("/mnt/ca.sh; mkdir -p /etc/docker; cp /mnt/compose*.yaml .")
	g.write("/etc/docker/daemon.json", g.manual(containers, "IPv6").block("ip6tables"))
	g.run("systemctl start docker; tar -cC / bin/busybox srv/app | docker import - app")
	load := g.manual(containers, "The image").line("docker-daemon")
	g.run(strings.Replace(load, "dist/guardyn_1.2.3_oci.tar", "$(echo dist/*_oci.tar)", 1))

	g.step("serve", seamless, func() {
		page := g.manual(containers, "Compose")
		g.run(page.line("> .env"))
		g.run(page.line("compose up"))
		g.awaitContainer()
		g.run(page.line("gdn site add"))
		g.run(inContainer + "gdn site set www.example.com --path /admin --htpasswd /etc/htpasswd")
		g.run(page.line("gdn apply"))
		g.run(page.line("gdn console"), "http://127.0.0.1:7080/")
		g.await(visit + site)
		g.startTraffic()
	})
	g.step("addresses", seamless, func() {
		g.run(visit+site+"/cgi-bin/client", "client 192.0.2.2.")
		g.run(visit+"--connect-to '::[2001:db8::1]:' "+site+"/cgi-bin/client", "client 2001:db8::2.")
	})
	g.step("recreate", interrupted, func() {
		// Another container takes the application's address, so the name must be resolved again.
		g.run(`docker compose rm --stop --force app
			docker run -d --name other --network guardyn_default app /bin/busybox sleep 1d
			docker compose up -d app
			docker rm -f other`)
		g.await(visit + "-f " + site)
	})
	g.step("swap", interrupted, func() {
		swap := func(app, admin string) {
			g.run("/mnt/swap.sh " + app + " " + admin)
			g.await(visit + "-f " + site)
		}
		g.run("docker stop guardyn-app-1")
		app, admin := "172.30.80.10", "172.30.80.11"
		swap(app, admin)
		for range 5 {
			app, admin = admin, app
			swap(app, admin)
		}
		if visits := g.run("sort /run/visits | uniq -c"); strings.Contains(visits, "/ 404") {
			g.t.Error("the container admin has responded for the site")
		}
		g.run("docker rm -f app admin; docker start guardyn-app-1")
		g.await(visit + "-f " + site)
	})
	g.step("setting", interrupted, func() {
		g.refuses(inContainer+"gdn restart --allow-origins 10.0.0.9", "GUARDYN_ALLOWED_ORIGINS=10.0.0.9")
		g.followAdvice(g.refuses(inContainer + secondSite))
		g.awaitContainer()
		g.run(inContainer + secondSite)
		g.awaitSecondSite()
	})
	g.step("restore", interrupted, func() {
		page := g.manual(containers, "Back up and restore")
		g.run(page.block("guardyn backup"))
		// The first daily archive is due only after ten minutes.
		g.run(inContainer + "gdn backup /var/lib/guardyn/backups/daily.tar.gz")
		g.run(page.block("compose cp"))
		g.run("tar -tzf backups/daily.tar.gz")
		g.run("stat -c 'owner %u' backups/daily.tar.gz", "owner 65532")
		g.run(page.block("volume rm"))
		g.run(page.block("guardyn restore"), "start the container")
		g.awaitContainer()
		g.await(visit + "-f " + site + " https://app.example.com")
	})
	g.step("without_compose", interrupted, func() {
		page := g.manual(containers, "Without Compose")
		g.run("docker compose stop guardyn")
		start := page.line("docker run")
		attached := strings.Replace(start, " -d ", " --rm ", 1)
		g.refuses(attached, "chown -R 65532:65532")
		g.run(page.line("install -d"))
		g.refuses(attached, "ip_unprivileged_port_start")
		g.run(page.line("sudo sysctl"))
		g.run(start)
		g.await(visit + "http://192.0.2.1/")
		g.run("docker rm -f guardyn; docker compose start guardyn")
		g.await(visit + "-f " + site)
	})
}
