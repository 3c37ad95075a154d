//go:build integration

package acceptance

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestIntegrationWarningsOfTheControlPlane(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module(zoneConfig + recordSet("text", "note", "TXT", "hello"))
	m.run(0, apply)
	hasNoWarning := func(out string) {
		t.Helper()
		if strings.Contains(out, "Warning") {
			t.Errorf("the output has a warning:\n%s", out)
		}
	}

	// These resources lack each other only in a dry run of one of them.
	config := zoneConfig + recordSet("mail", "mail", "A", "192.0.2.25") + recordSet("mx", "@", "MX", "10 mail.example.com.") +
		resource("pool", "it", `name = "app"`, `origins = [{ name = "a", address = "192.0.2.1" }]`) +
		resource("load_balancer", "it", `host = "app"`, `pools = [guardyn_pool.it.name]`, `dns_only = true`)
	m.write("main.tf", config)
	hasNoWarning(m.run(0, apply))

	config += recordSet("dmarc", "_dmarc", "TXT", "v=DMARC1; p=rejcet") + recordSet("typo", "shop", "MX", "10 mial.example.com.") +
		resource("record_set", "spf", `name = "news"`, `type = "TXT"`, `contents = ["v=spf1 -all", "v=spf1 ~all"]`)
	m.write("main.tf", config)
	planned := m.run(2, plan, "Check record _dmarc TXT in example.com", "DMARC policy is invalid", "more than one SPF policy")
	if strings.Contains(planned, "Check record shop") {
		t.Errorf("the plan cannot know that the target is missing:\n%s", planned)
	}
	m.run(0, apply, "Check record shop MX in example.com", "mial.example.com does not exist")

	m.write("main.tf", config+recordSet("text", "note", "TXT", "again"))
	hasNoWarning(m.run(0, apply))
}

func TestIntegrationSiteIsNotPublishedWithoutItsRules(t *testing.T) {
	t.Parallel()
	blocking := func(other string) string {
		return zoneConfig + site("it", "www") + resource("ruleset", "it", `phase = "custom"`,
			`rules = [{ expression = "http.host == 'www.example.com'", action = "block" }, { expression = "`+other+`", action = "block" }]`)
	}
	mistaken := blocking("http.path == '/admin/*'")
	f := startFleet(t)
	m := f.module(mistaken)
	strangerGets := func(want int) {
		t.Helper()
		if got, _ := f.visit(1, "/"); got != want {
			t.Fatalf("a stranger gets %d, want %d", got, want)
		}
	}

	// The plan fails although the zone does not exist yet.
	m.run(1, plan, "Cannot publish ruleset example.com/custom", "GUARDYN_ACCEPT=")
	accept := regexp.MustCompile(`GUARDYN_ACCEPT=\S+`).FindString(m.run(1, apply))
	strangerGets(http.StatusServiceUnavailable) // the nodes have no version yet

	// The plan only warns, because it might create the list.
	m.write("main.tf", blocking("in_list(ip.src, 'absent')"))
	m.run(1, apply, "Cannot publish ruleset example.com/custom", "Cannot publish site example.com/www.example.com")
	strangerGets(http.StatusNotFound)

	m.write("main.tf", mistaken)
	m.run(1, plan, "Cannot publish ruleset example.com/custom", accept)
	m.with(accept).run(0, apply)
	strangerGets(http.StatusForbidden)
}

func TestIntegrationIgnoredOriginsOutlastAnApply(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	const ignore = "lifecycle { ignore_changes = [origins] }"
	m := f.module(zoneConfig + site("it", "www", ignore))
	m.run(0, apply)
	deployed := f.env["GUARDYN_DEMO_ORIGIN2"]
	f.gdn("site", "set", "www.example.com", "--origin", deployed, "--now")
	m.run(0, plan)

	m.write("main.tf", zoneConfig+site("it", "www", ignore, `body_limit = "2MiB"`))
	m.run(0, apply)
	if shown := f.gdn("site", "show", "www.example.com"); !strings.Contains(shown, deployed) || !strings.Contains(shown, "2MiB") {
		t.Errorf("the site is:\n%s", shown)
	}
}

func TestIntegrationApplyKeepsAPause(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]func(options ...string) string{
		"site": func(options ...string) string { return site("it", "www", options...) },
		"load balancer": func(options ...string) string {
			return resource("pool", "it", `name = "app"`, `origins = [{ name = "a", address = trimprefix(var.origin, "http://") }]`) +
				resource("load_balancer", "it", append(options, `host = "www"`, `pools = [guardyn_pool.it.name]`)...) +
				resource("record_set", "it", `name = guardyn_load_balancer.it.host`, `type = "A"`, `contents = ["192.0.2.1"]`, `proxied = true`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t)
			m := f.module(zoneConfig + config())
			m.run(0, apply)
			visitorGets := func(want int, shown ...string) {
				t.Helper()
				if got, _ := f.visit(1, "/"); got != want {
					t.Fatalf("a visitor gets %d, want %d", got, want)
				}
				site := f.gdn("site", "show", "www.example.com")
				for _, text := range shown {
					if !strings.Contains(site, text) {
						t.Errorf("the site lacks %q:\n%s", text, site)
					}
				}
			}

			// The saved plan is older than the pause.
			m.write("main.tf", zoneConfig+config(`body_limit = "2MiB"`))
			m.run(0, "plan -out=saved")
			f.gdn("site", "set", "www.example.com", "--maintenance", "--maintenance-exempt", "192.0.2.7", "--maintenance-retry-after", "7m", "--now")
			m.run(0, "apply saved")
			visitorGets(http.StatusServiceUnavailable, "2MiB", "192.0.2.7", "7m")
			m.run(0, plan)

			// This one is older than its end.
			m.write("main.tf", zoneConfig+config(`body_limit = "3MiB"`))
			m.run(0, "plan -out=saved")
			f.gdn("site", "set", "www.example.com", "--maintenance=false", "--now")
			m.run(0, "apply saved")
			visitorGets(http.StatusOK, "3MiB")
			m.run(0, plan)

			f.gdn("site", "set", "www.example.com", "--maintenance", "--now")
			m.write("main.tf", zoneConfig+config(`body_limit = "3MiB"`, "maintenance = false"))
			m.run(0, apply, "maintenance = true -> false")
			visitorGets(http.StatusOK)
			m.run(0, plan)

			// The configuration ends its own pause, but not the next one.
			m.write("main.tf", zoneConfig+config("maintenance = true"))
			m.run(0, apply)
			visitorGets(http.StatusServiceUnavailable)
			m.write("main.tf", zoneConfig+config())
			m.run(0, apply, "maintenance = true -> null")
			visitorGets(http.StatusOK)
			f.gdn("site", "set", "www.example.com", "--maintenance", "--now")
			m.run(0, apply, "No changes")
			m.run(0, plan)
			visitorGets(http.StatusServiceUnavailable)
		})
	}
}

func TestIntegrationEmptyLimitOfAKeyIsRefused(t *testing.T) {
	t.Parallel()
	key := func(limit string) string {
		return zoneConfig + resource("tsig_key", "it", `name = "acme"`, `allow = ["update"]`, limit)
	}
	m := startFleet(t).module(key(`names = [for host in [] : "_acme-challenge.${host}"]`))
	m.run(1, plan, "Empty limit of a TSIG key")
	m.write("main.tf", key("types = []"))
	m.run(1, plan, "Empty limit of a TSIG key")

	m.write("main.tf", key("names = null"))
	m.run(0, apply)
	// Release 0.9.0 stored the empty set.
	state := readFile(t, m.dir, "terraform.tfstate")
	m.write("terraform.tfstate", strings.Replace(state, `"names":null`, `"names":[]`, 1))
	m.run(0, apply, "0 added, 1 changed, 0 destroyed")
}
