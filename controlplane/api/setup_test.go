package api_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

func newSite(host string, origins ...string) client.NewSite {
	return client.NewSite{Host: host, Origins: origins}
}

func TestAddSite(t *testing.T) {
	p := newPlane(t)
	editor, pools := p.client("editor"), map[string]bool{}
	_, err := editor.CreateZone(t.Context(), apiNewZone("eu.example.com"))
	p.must(err)
	for _, tt := range []struct {
		host, origin, zone, normal string
		created                    bool
	}{
		{"WWW.Example.com.", "HTTP://192.0.2.1:3000/", "example.com", "http://192.0.2.1:3000", true},
		{"example.com", "https://App.example.net", "example.com", "https://app.example.net:443", false},
		{"a.b.example.com", "h2c://[2001:db8::1]:50051", "example.com", "h2c://[2001:db8::1]:50051", false},
		{"a-b.example.com", "backend:3000", "example.com", "http://backend:3000", false},
		{strings.Repeat("x", 63) + ".example.com", "192.0.2.1", "example.com", "http://192.0.2.1:80", false},
		{"shop.eu.example.com", "192.0.2.1", "eu.example.com", "http://192.0.2.1:80", false},
		{"*.example.co.uk", "192.0.2.1", "example.co.uk", "http://192.0.2.1:80", true},
		{"bücher.example", "192.0.2.1", "xn--bcher-kva.example", "http://192.0.2.1:80", true},
	} {
		got, err := editor.AddSite(t.Context(), newSite(tt.host, tt.origin, tt.normal))
		p.must(err)
		if got.Zone != tt.zone || got.ZoneCreated != tt.created || !got.Changed || !slices.Equal(got.Origins, []string{tt.normal}) ||
			pools[got.Zone+got.Pool] || len(got.Warnings) != 1 {
			t.Errorf("%s: got %+v", tt.host, got)
		}
		pools[got.Zone+got.Pool] = true
		p.unchanged(func() {
			if again, err := editor.AddSite(t.Context(), newSite(tt.host, tt.origin)); err != nil || again.Changed {
				t.Errorf("%s again: got %+v, %v", tt.host, again, err)
			}
		})
	}
	_, err = p.client("operator").Apply(t.Context(), client.ApplyRequest{})
	p.must(err)
}

func TestAddSiteEnablesCompression(t *testing.T) { synctest.Test(t, testAddSiteEnablesCompression) }

func testAddSiteEnablesCompression(t *testing.T) {
	p := newPlane(t, inMemory)
	ctx, editor := t.Context(), p.client("editor")
	current := &nodeproto.Build{Version: "v", Features: feature.Names()}
	for _, tt := range []struct {
		host     string
		build    *nodeproto.Build
		want     bool
		warnings int
	}{
		{"www.a.example", nil, false, 2},
		{"second.a.example", current, false, 0},
		{"www.b.example", current, true, 0},
	} {
		p.must(p.nodeClient("node").Ack(ctx, nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: tt.build}))
		site, err := editor.AddSite(ctx, client.NewSite{Host: tt.host, Origins: []string{"192.0.2.1"}, NoTLS: true})
		p.must(err)
		settings, _, err := editor.Settings(ctx, site.Zone)
		p.must(err)
		if settings.Compression != tt.want || len(site.Warnings) != tt.warnings {
			t.Errorf("%s: compression %t, warnings %v", tt.host, settings.Compression, site.Warnings)
		}
		_, err = p.client("operator").Apply(ctx, client.ApplyRequest{})
		p.must(err)
	}
}

func TestRejectedSiteSavesNothing(t *testing.T) {
	p := newPlane(t)
	_, err := p.sync("editor", syncOf(syncA))
	p.must(err)
	_, err = p.sync("stranger", syncOf(syncB))
	p.must(err)
	p.approve("b.example")
	token, err := p.client("admin").CreateToken(t.Context(), client.NewToken{
		Name: "scoped", Scope: &client.TokenScope{Actions: []string{"edit"}, Zones: []string{"c.example"}},
	})
	p.must(err)
	p.tokens["scoped"] = token.Secret
	rejected := func(as string, site client.NewSite, status int, text string) {
		t.Helper()
		p.unchanged(func() {
			_, err := p.client(as).AddSite(t.Context(), site)
			if e := problem(t, err); e.Status != status || !strings.Contains(e.Error(), text) {
				t.Errorf("%+v: got %d %v, want %d with %q", site, e.Status, e, status, text)
			}
		})
	}
	const origin = "192.0.2.1"
	for _, host := range []string{"", "localhost", "https://c.example", "c.example:443", origin, "co.uk", "a b.example", "www.b.example"} {
		rejected("editor", newSite(host, origin), 422, "")
	}
	for _, bad := range []string{"", "ftp://" + origin, origin + "/app", "user:password@" + origin, origin + ":70000", "c.example"} {
		rejected("editor", newSite("c.example", origin, bad), 422, "origin 2")
	}
	for _, local := range []string{p.url, strings.Replace(p.url, "127.0.0.1", "LocalHost", 1)} {
		rejected("editor", newSite("c.example", origin, local), 422, "have an operator add it to GUARDYN_ALLOWED_ORIGINS")
	}
	rejected("editor", newSite("c.example", "10.0.0.9:80"), 422, "allowedOrigins in the Helm chart")
	rejected("editor", newSite("c.example", "0.0.0.0:3001"), 422, "replace it with 127.0.0.1 ")
	rejected("editor", newSite("c.example", "[::]:3001"), 422, "replace it with [::1] ")
	rejected("editor", newSite("c.example", slices.Repeat([]string{origin}, 65)...), 422, "64")
	rejected("editor", client.NewSite{Host: "c.example", Origins: []string{origin}, Zone: "a.example"}, 422, "outside")
	rejected("editor", newSite("www.a.example", origin), 409, "--replace")
	rejected("scoped", newSite("new.a.example", origin), 403, "scope")
	rejected("scoped", newSite("d.example", origin), 403, "scope")
	_, err = p.client("scoped").AddSite(t.Context(), newSite("c.example", origin))
	p.must(err)
}

func TestConcurrentSitesShareZone(t *testing.T) {
	p := newPlane(t)
	var adding sync.WaitGroup
	for i := range 8 {
		adding.Go(func() {
			if _, err := p.client("editor").AddSite(t.Context(), newSite(fmt.Sprintf("s%d.a.example", i), "192.0.2.1")); err != nil {
				t.Error(err)
			}
		})
	}
	adding.Wait()
	if body := p.request("editor", "GET", "/v1/zones/a.example/records", "").body; strings.Count(body, `"proxied":true`) != 8 {
		t.Errorf("want 8 proxied records, got %s", body)
	}
}
