//go:build integration

package acceptance

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

func TestIntegrationUnknownKeyIsAnError(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module("")
	m.write("main.tf", zoneConfig+site("it", "www", `paths = { "/admin" = { authentication = { users = { ann = var.hash } } } }`)+
		resource("pool", "it", `name = "app"`, `origins = [{ name = "a", address = var.origin }]`, `tls = { server_nme = "a.example" }`)+
		"module \"rules\" {\nsource = \"./rules\"\nrules = [{ expression = \"false\", action = \"block\", parameters = { stats = 403 } }]\n}\n")
	check(t, os.Mkdir(m.dir+"/rules", 0o755))
	m.write("rules/main.tf", strings.Split(preamble, "variable")[0]+"variable \"rules\" {}\n"+
		"resource \"guardyn_ruleset\" \"it\" {\nzone = \"example.com\"\nphase = \"custom\"\nrules = var.rules\n}\n")
	m.run(0, "init")
	m.run(1, apply, `main.tf:7: guardyn_site.it has no key "authentication" in paths[*].`, `no key "server_nme" in tls.`, `no key "stats" in rules[*].parameters.`)
	if zones := f.gdn("zone", "list"); strings.Contains(zones, "example.com") {
		t.Errorf("the apply has created the zone:\n%s", zones)
	}
}

func TestIntegrationSiteWithFilesAndHeaders(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module("")
	files := func(dir string) string {
		return zoneConfig + resource("site", "it", `host = "www"`, `tls = "none"`, `files = "`+dir+`"`, `fallback = "/index.html"`,
			`response_headers = { x-frame-options = "DENY", Server = "" }`,
			`clean_urls = true`, `rewrite_redirects = true`, `request_headers = { Authorization = "Bearer key" }`,
			`paths = { "/old" = { redirect = "/new/" },
				"/api" = { origins = [var.origin], origin_timeout = "600s", cors = ["https://App.example.org/"], request_headers = { X-Tier = "edge" } } }`)
	}
	m.write("main.tf", files(f.files+"/"))
	check(t, os.WriteFile(f.files+"/index.html", []byte("hello"), 0o644))
	m.run(0, apply)
	m.run(0, plan)
	shown := f.gdn("site", "show", "www.example.com")
	for _, want := range []string{f.files + "\n", "X-Frame-Options: DENY", "Server: (removed)", "10m", "https://app.example.org\n", "X-Tier: edge", "/new\n", "clean URLs", "rewrite redirects", "Authorization: (hidden)"} {
		if !strings.Contains(shown, want) {
			t.Errorf("the site lacks %q:\n%s", want, shown)
		}
	}
	m.write("main.tf", files(f.files+"/none"))
	m.run(1, apply, "does not exist on the node")
}

func TestIntegrationFirstSiteTurnsOnCompression(t *testing.T) {
	t.Parallel()
	sampling, off := resource("settings", "it", `log_sampling = "5%"`), resource("settings", "it", "compression = false")
	for name, tt := range map[string]struct {
		applies []string
		want    bool
	}{
		"alone":                     {[]string{site("it", "www")}, true},
		"with other settings":       {[]string{site("it", "www") + sampling}, true},
		"before other settings":     {[]string{site("it", "www"), site("it", "www") + sampling}, true},
		"after it was turned off":   {[]string{off, off + site("it", "www")}, false},
		"in place of an older site": {[]string{off + site("a", "www"), site("a", "www"), site("b", "www")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t)
			m := f.module("")
			for _, config := range tt.applies {
				m.write("main.tf", zoneConfig+config)
				m.run(0, apply)
				m.run(0, plan)
			}
			if settings := f.gdn("settings", "show", "example.com", "--json"); strings.Contains(settings, `"compression": true`) != tt.want {
				t.Errorf("the settings are %s", settings)
			}
		})
	}
}

func TestIntegrationInterruptedApplyKeepsTheState(t *testing.T) {
	t.Parallel()
	f := startFleet(t)
	m := f.module(zoneConfig)
	m.run(0, apply)
	f.gdn("cluster", "set", "rollout=coordinated", "confirm_window=1m")
	m.write("main.tf", zoneConfig+site("it", "www"))
	process := testproc.Start(t, "tofu", m.command(apply))
	check(t, process.Await(func() error {
		open, err := f.api.Changes(t.Context(), client.ChangeOptions{Open: true})
		if err == nil && (len(open.Items) == 0 || open.Items[0].State != client.ChangeOnTrial) {
			err = errors.New("no change is on trial")
		}
		return err
	}))
	check(t, process.Cmd.Process.Signal(os.Interrupt))
	<-process.Ended
	if !strings.Contains(process.Output.String(), "Interrupt received") {
		t.Fatalf("the apply was not interrupted:\n%s", process.Output)
	}
	m.run(0, "state list", "guardyn_site.it")
	m.run(0, plan)
}
