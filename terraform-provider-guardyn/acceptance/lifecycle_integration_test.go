//go:build integration

package acceptance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/wat"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// importIDs has the resources of testdata/updated.tf.
var importIDs = map[string]string{
	"zone": "example.com", "record_set": "example.com/mail/AAAA", "site": "example.com/www", "list": "example.com/banned",
	"ruleset": "example.com/custom", "pool": "example.com/app", "load_balancer": "example.com/app", "cache_policy": "example.com",
	"tls_host": "example.com/app", "function": "example.com/hello", "settings": "example.com", "dnssec": "example.com",
	"tsig_key": "example.com/transfer",
}

func TestIntegrationLifecycle(t *testing.T) {
	t.Parallel()
	for _, k := range kinds.All() {
		if importIDs[k.ID] == "" {
			t.Errorf("add guardyn_%s to the files in testdata and to importIDs", k.ID)
		}
	}
	f := startFleet(t)
	m := f.module(readFile(t, "testdata/created.tf"))
	for _, name := range []string{"first", "second"} {
		certificate, key := testcert.SelfSigned("app.example.com").Write(t.TempDir(), name)
		m.write(name+".pem", readFile(t, certificate))
		m.write(name+".key", readFile(t, key))
	}
	wasm, err := wat.Answer("hello", 200)
	check(t, err)
	m.write("hello.wasm", string(wasm))

	out := m.run(0, apply, "15 added", `data = "ns1.example.net 127.0.0.1 `)
	if strings.Contains(out, "$2a$") || strings.Contains(readFile(t, m.dir, "terraform.tfstate"), "PRIVATE KEY") {
		t.Error("the output has a password hash, or the state has a private key")
	}
	for node := 1; node <= 2; node++ {
		if status, body := f.visit(node, "/"); status != 200 {
			t.Errorf("node %d does not serve the site: %d %s", node, status, body)
		}
	}
	m.run(0, plan)
	m.run(1, destroy, "The zone is protected")
	if testing.Short() {
		return // the rest waits for trials
	}

	m.write("main.tf", readFile(t, "testdata/updated.tf"))
	m.run(0, apply, "1 added, 12 changed, 3 destroyed")
	if _, body := f.visit(2, "/ping"); body != "pong" {
		t.Errorf("after the update, /ping returns %q", body)
	}
	m.run(0, plan)

	// The only difference after an import is force_destroy, which the control plane does not store.
	var imports, addresses string
	for name, id := range importIDs {
		imports += fmt.Sprintf("import {\n  to = guardyn_%s.it\n  id = %q\n}\n", name, id)
		addresses += " guardyn_" + name + ".it"
	}
	m.run(0, "state rm"+addresses)
	m.write("imports.tf", imports)
	m.run(0, apply, "13 imported, 0 added, 1 changed, 0 destroyed", "guardyn_zone.it: Modifying")
	m.write("imports.tf", "")

	drift(t, f)
	var drifted []string
	for name := range importIDs {
		if name != "zone" {
			drifted = append(drifted, "# guardyn_"+name+".it will be")
		}
	}
	m.run(0, apply, drifted...)
	m.run(0, plan)

	// The site has had visitors, so its removal needs consent.
	out = m.run(2, plan+" -destroy", "This change would harm traffic with guardyn_site.it")
	content := strings.ReplaceAll(strings.Replace(addresses, " guardyn_zone.it", "", 1), " ", " -target=")
	m.with(acceptance.FindString(out)).run(0, destroy+content, "12 destroyed")
	status, err := f.api.ZoneStatus(t.Context(), "example.com")
	check(t, err)
	rest, err := f.api.ZoneAt(t.Context(), "example.com", status.Live.Version)
	check(t, err)
	if string(rest.Document) != `{"zone":"example.com"}` {
		t.Errorf("the live zone still has content: %s", rest.Document)
	}
	m.run(0, destroy, "1 destroyed")
	if status, err = f.api.Config(t.Context()); err != nil || status.Live.Zones != 0 || status.HasUnpublishedChanges {
		t.Errorf("after the destroy: %+v, %v", status, err)
	}
}

// drift changes or removes everything in the zone, without Terraform.
func drift(t *testing.T, f *fleet) {
	set := func(kind, name, value string) client.Operation {
		return client.Operation{Op: "set", Kind: kind, Name: name, Value: []byte(value)}
	}
	res, err := f.api.ChangeZone(t.Context(), "example.com", client.ChangeSet{AcceptDisruption: true, Operations: []client.Operation{
		{Op: "add", Name: "mail", Type: "AAAA", Contents: []string{"2001:db8::3"}},
		{Op: "delete", Name: "www", Type: "A"},
		set("list", "banned", `{"kind": "ip"}`),
		set("ruleset", "custom", `[{"expression": "false", "action": "block"}]`),
		set("pool", "app", fmt.Sprintf(`{"origins": [{"name": "b", "address": %q}]}`, f.env["GUARDYN_DEMO_ORIGIN"])),
		set("load_balancer", "app", `{"pools": ["app"], "buffer": true}`),
		set("settings", "", `{"log_sampling": "7%"}`),
		{Op: "delete", Kind: "cache_policy"},
		{Op: "delete", Kind: "tls_host", Name: "app"},
		{Op: "delete", Kind: "function", Name: "hello"},
	}})
	check(t, err)
	f.gdn("change", "wait", res.Change.ID)
	_, err = f.api.DisableDNSSEC(t.Context(), "example.com")
	check(t, err)
	_, err = f.api.RevokeTSIGKey(t.Context(), "example.com", "transfer")
	check(t, err)
}
