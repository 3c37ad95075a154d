//go:build dist && linux

package host

import (
	"regexp"
	"strings"
	"testing"
)

const (
	settingsFile = "/etc/guardyn/standalone.env"
	reload       = "systemctl reload guardyn-standalone"
	isActive     = "systemctl is-active guardyn-standalone"
	// runsInstalled fails if a package's reload has left the previous process serving.
	runsInstalled = "[ /proc/$(systemctl show -P MainPID guardyn-standalone)/exe -ef /usr/bin/gdn ]"
	applyNow      = "gdn apply --direct --accept-disruption --wait --timeout 3m"
	migrating     = "guide/migrating.md"
)

func (g *guest) installPackage() {
	g.run(g.manual("guide/installation.md", "Packages").line("apt install"))
}

// startWithSite starts the service with the given settings, and publishes the migration guide's site.
// publishFlag replaces the guide's --now, which releases up to 0.7.0 lack.
func (g *guest) startWithSite(settings, publishFlag string) {
	g.write(settingsFile, settings)
	g.run(g.manual(migrating, "Start on spare ports").block("systemctl enable"))
	add := g.manual(migrating, "Translate the configuration").block("gdn site add")
	g.run(strings.Replace(add, "--now", publishFlag, 1))
	upload := g.manual(migrating, "Bring the certificates").block("gdn tls add")
	if publishFlag != "--now" {
		// In 0.5.0, gdn tls add has no --publish either.
		upload = strings.Replace(upload, " --now", "\ngdn apply --safe", 1)
	}
	g.run(upload)
}

// protectReports publishes a password that any earlier version lacks.
func (g *guest) protectReports() {
	g.run("gdn site set www.example.com --path /reports --htpasswd /etc/nginx/htpasswd; " + applyNow)
	g.pages[site+"/reports/"] = 401
}

func TestHostSystemd(t *testing.T) {
	g := newGuest(t, "")
	g.run("/mnt/ca.sh; cp /mnt/nginx.conf /etc/nginx/sites-available/default; SYSTEMCTL_SKIP_SYSV=1 systemctl enable --now nginx")
	g.startTraffic()
	g.pages[site+"/static/"] = 200

	g.step("install", seamless, func() {
		g.installPackage()
		g.run("stat -c %a "+settingsFile, "600")
		g.startWithSite(g.manual(migrating, "Start on spare ports").block("GUARDYN_HTTP_LISTEN"), "--now")
	})
	g.step("rehearse", seamless, func() {
		g.run(g.manual(migrating, "Rehearse with the access log").line("--against"))
		g.run("gdn doctor www.example.com", "only on loopback", settingsFile)
	})
	g.step("switch", interrupted, func() {
		page := g.manual(migrating, "Switch")
		g.write(settingsFile, page.block("GUARDYN_ALLOWED_ORIGINS"))
		g.run(page.block("systemctl"))
		g.run(visit+"-i http://www.example.com/", "308 Permanent Redirect")
		g.run(page.block("gdn doctor"), "192.0.2.1 (https, http)")
		g.run(page.block("--managed"))
	})
	g.step("origin", seamless, func() {
		g.followAdvice(g.refuses(secondSite))
		g.run(secondSite)
		g.awaitSecondSite()
	})
	g.step("settings", seamless, func() {
		g.refuses("gdn restart --allow-origins 127.0.0.1", settingsFile, reload)
		g.refuses("gdn restart --update-env", reload)

		g.refuses("echo GUARDYN_ACCESS_LOG=/srv/access.log >>" + settingsFile + "; " + reload)
		g.run("journalctl -p warning -u guardyn-standalone", "ReadWritePaths", "restart failed")
		g.run("sed -i s,/srv/access,/var/log/guardyn/access, " + settingsFile + "; " + reload)

		g.run("sed -i /ACCESS_LOG/d " + settingsFile + "; " + reload)
		g.run("journalctl -p warning -u guardyn-standalone", "set GUARDYN_ACCESS_LOG= in")
		g.followAdvice(g.run("gdn doctor --json || true", "GUARDYN_ACCESS_LOG"))
		g.refuses("grep ACCESS_LOG /var/lib/guardyn/settings.env")
	})
	g.step("reboot", interrupted, func() {
		g.reboot()
		g.await(isActive)
	})
	g.step("power", interrupted, func() {
		g.protectReports()
		g.cutPower()
		g.boot()
		g.await(isActive)
	})
	g.step("restore", interrupted, func() {
		page := g.manual("operations/standalone.md", "Back up and restore")
		g.run(page.block("gdn backup monday"))
		g.run("systemctl stop guardyn-standalone; rm -r /var/lib/guardyn")
		g.run(page.block("sudo gdn restore"))
		g.await(visit + "-f " + site + " https://app.example.com")
	})
}

// upgradeFrom returns a guest that has had a release with edited settings, and now has this build.
func upgradeFrom(t *testing.T, commit string) *guest {
	g := newGuest(t, commit)
	g.run("ln -s /mnt/EARLIER.deb; dpkg -i EARLIER.deb")
	g.startWithSite(g.manual(migrating, "Switch").block("GUARDYN_ALLOWED_ORIGINS"), "--publish")
	g.startTraffic()
	g.step("upgrade", seamless, func() {
		g.run("sha256sum /etc/guardyn/* >sums")
		g.installPackage()
		g.run("sha256sum --check sums; " + runsInstalled)
	})
	return g
}

func (g *guest) wayBack() section { return g.manual("operations/upgrade.md", "The upgrade went wrong") }

// restartService shows that the installed release can also start from what is on the disk.
func (g *guest) restartService() {
	g.run("systemctl restart guardyn-standalone; gdn status", "serving")
}

func TestHostUpgradeWithMigration(t *testing.T) {
	g := upgradeFrom(t, "e4882ca")
	g.step("downgrade", seamless, func() {
		g.run("gdn settings set example.com check_interval=5m")
		g.protectReports()
		undo := g.wayBack().block("gdn migrate --undo") + " --yes"
		refusal := g.refuses(undo, "example.com", "check_interval", "nothing was changed")
		g.run(regexp.MustCompile(`gdn settings set .*=`).FindString(refusal) + "; " + applyNow)
		g.run(undo)
		g.run(g.wayBack().block("dpkg"))
		g.run(runsInstalled)
		g.await(g.wayBack().block("gdn recover"))
	})
	g.step("restart", interrupted, g.restartService)
}

func TestHostUpgradeFromLastRelease(t *testing.T) {
	g := upgradeFrom(t, "0c8c543")
	g.step("downgrade", seamless, func() {
		g.protectReports()
		g.run(g.wayBack().block("gdn migrate --undo") + " --yes")
		g.run(g.wayBack().block("dpkg"))
		g.run(runsInstalled)
		g.await(g.wayBack().block("gdn recover"))
	})
	g.step("restart", interrupted, g.restartService)
}
