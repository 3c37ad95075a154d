package console_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestDeletingAColleaguesNewZoneAsks(t *testing.T) {
	p := newPlane(t)
	for _, start := range []struct{ page, form string }{{"/settings", "delete"}, {"/history/restore", "restore"}} {
		p.addZone("new.example", "idea 300 TXT mine")
		question := p.signIn("editor").get("/zones/new.example"+start.page).submit(start.form).want(200, "loses the saved edit of record idea.new.example TXT")
		p.expect("editor", "GET /v1/zones/new.example", "200 ")
		question.submit(start.form).want(303)
		p.expect("editor", "GET /v1/zones/new.example", "404 ")
	}
}

func TestReplacingAColleaguesDraftNamesThem(t *testing.T) {
	const loss = "loses the saved edit of record idea.example.com TXT"
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.10")
	p.apply()
	draft := client.RecordEdit{Name: "idea", Type: "TXT", Content: "mine"}
	v := p.signIn("editor")

	must(p.as("admin").AddRecord(t.Context(), "example.com", draft))
	v.get("/zones/example.com/history/restore?version=1").want(200, loss).submit("restore").want(303)

	must(p.as("admin").AddRecord(t.Context(), "example.com", draft))
	preview := v.get("/new/import").submit("import", "zone", "example.com", "text", "www 300 A 192.0.2.10", "replace", "on")
	preview.want(200, loss).submit("import").want(303)

	must(p.as("admin").AddRecord(t.Context(), "example.com", draft))
	v.get("/zones/example.com/settings").submit("delete").want(200, loss).submit("delete").want(303)
}

func TestConsoleDraftIsTheCLIsOwn(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.10")
	p.apply()
	p.signIn("editor").get("/zones/example.com/settings").submit("settings", "compression", "on").want(303)
	second := must(p.as("editor").CreateToken(t.Context(), client.NewToken{Name: "laptop"}))
	p.tokens["laptop"] = second.Secret
	p.expect("admin", "POST /v1/zones/example.com/discard {}", "409 ", "draft_lost")
	p.expect("laptop", "POST /v1/zones/example.com/discard {}", "200 ", `"saved":true`)
}

// discardAll drops the draft of example.com, whoever has saved it.
func discardAll(t *testing.T, c *client.Client) {
	preview := must(c.Discard(t.Context(), "example.com", client.DiscardRequest{DryRun: true}))
	must(c.Discard(t.Context(), "example.com", client.DiscardRequest{IfFingerprint: preview.Fingerprint}))
}
