package gitops

import (
	"strings"
	"testing"
)

func readOne(t *testing.T, text string) *Zone {
	t.Helper()
	var r Reader
	r.AddYAML("z.yaml", []byte("zone: example.com\n"+text))
	zones, problems := r.Zones()
	if problems != nil {
		t.Fatal(problems)
	}
	// A file reaches the control plane as its document.
	document, err := zones[0].Document(nil)
	if err != nil {
		t.Fatal(err)
	}
	var server Reader
	server.AddJSON("z", document)
	if zones, problems = server.Zones(); problems != nil {
		t.Fatal(problems)
	}
	return zones[0]
}

func TestKeptPartsLeaveTheirNeighboursToTheFile(t *testing.T) {
	separate := func(pool, address, health, options string) string {
		return "pools: {" + pool + ": {origins: [{name: a, address: '" + address + "'}], health: {path: " + health + "}}}\n" +
			"load_balancers: {shop: {pools: [" + pool + "], " + options + "}}\n"
	}
	const ignore, paused = "ignore_origins: [shop]\n", "maintenance: true, maintenance_exempt: [192.0.2.7]"
	for name, c := range map[string]struct{ current, file, want string }{
		"site": {
			"sites: {shop: {origins: 'http://192.0.2.2', " + paused + ", paths: {/api: {origins: 'http://192.0.2.3'}}}}",
			ignore + "sites: {shop: {origins: 'http://192.0.2.1', https_only: true, paths: {/api: {origins: 'http://192.0.2.4'}}}}",
			"sites: {shop: {origins: 'http://192.0.2.2', " + paused + ", https_only: true, paths: {/api: {origins: 'http://192.0.2.4'}}}}",
		},
		"separate objects": {
			separate("web", "192.0.2.2:80", "/old", paused), ignore + separate("web", "192.0.2.1:80", "/new", ""), separate("web", "192.0.2.2:80", "/new", paused),
		},
		"renamed pool": {
			separate("web", "192.0.2.2:80", "/up", ""), ignore + separate("app", "192.0.2.1:80", "/up", ""), separate("app", "192.0.2.2:80", "/up", ""),
		},
		"resumed separate objects": {
			separate("web", "192.0.2.2:80", "/up", paused), separate("web", "192.0.2.1:80", "/up", "maintenance: false"), separate("web", "192.0.2.1:80", "/up", ""),
		},
		"resumed site": {
			"sites: {shop: {origins: 'http://192.0.2.2', " + paused + "}}", "sites: {shop: {origins: 'http://192.0.2.2', maintenance: false}}", "sites: {shop: 'http://192.0.2.2'}",
		},
		"origin of another kind": {
			"sites: {shop: 'http://[2001:db8::1]'}", ignore + "sites: {shop: 'http://192.0.2.1'}", "sites: {shop: 'http://[2001:db8::1]'}",
		},
		"origin with a name": {
			"sites: {shop: 'http://blue.example.net'}", ignore + "sites: {shop: 'http://192.0.2.1'}", "sites: {shop: 'http://blue.example.net'}",
		},
		"new site": {"", ignore + "sites: {shop: 'http://192.0.2.1'}", "sites: {shop: 'http://192.0.2.1'}"},
	} {
		file := readOne(t, c.file)
		if err := file.KeepCurrent(readOne(t, c.current), func(ObjectKey, []byte) bool { return false }); err != nil {
			t.Fatal(err)
		}
		if diff := Compare(readOne(t, c.want), file); diff != nil {
			t.Errorf("%s: the result differs in %v", name, diff.Edits)
		}
	}
}

func TestIgnoreOriginsNeedsASiteWithItsOwnOrigins(t *testing.T) {
	const file = "zone: example.com\nsites: {old: {redirect: 'https://example.org'}}\n" +
		"pools: {web: {origins: [{name: a, address: '192.0.2.1:80'}]}}\nload_balancers: {a: {pools: [web]}, b: {pools: [web]}}\nignore_origins:\n"
	for host, want := range map[string]string{
		"shop": "no valid site shop.example.com", "old": "has no origins", "a": "shares its pool web", "shop.example.org": "example.com", "[a]": "expected a string",
	} {
		var r Reader
		r.AddYAML("z.yaml", []byte(file+"  - "+host+"\n"))
		if _, problems := r.Zones(); len(problems) != 1 || problems[0].Line != 6 || !strings.Contains(problems[0].Message, want) {
			t.Errorf("%s: got %v, want %q on line 6", host, problems, want)
		}
	}
}

func TestExportKeepsIgnoredOriginsAndOmitsAPause(t *testing.T) {
	z := readOne(t, "sites: {shop: {origins: 'http://192.0.2.2', maintenance: true}}")
	z.SetsMaintenance = nil // as for a zone that an operator has paused
	z.IgnoreLike([]byte("zone: example.com\nignore_origins: [gone, shop]"))
	document, err := z.Export(nil)
	if text := string(document); err != nil || !strings.Contains(text, `"ignore_origins":["shop.example.com"]`) || strings.Contains(text, "maintenance") {
		t.Errorf("the export is %s, %v", document, err)
	}
}
