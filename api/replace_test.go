package api_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	knows       = "X-Guardyn-Known-Fields: "
	releasedCLI = "User-Agent: gdn"
	wwwSite     = "/v1/sites/www.example.com"
	oneOrigin   = `"origins":["http://192.0.2.1:80"]`
	tierHeader  = `"request_headers":{"X-Tier":"edge"}`
)

// put replaces an object with the given fields, and returns the response.
func (p *plane) put(status int, target, fields string, headers ...string) string {
	p.t.Helper()
	a := p.request("operator", "PUT", target, "{"+fields+"}", headers...)
	if a.status != status {
		p.t.Fatalf("PUT %s {%s}: %d %s", target, fields, a.status, a.body)
	}
	return a.body
}

func TestPutRemovesOnlyTheFieldsThatItsClientKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		const objects = "/v1/zones/example.com/"
		for _, tt := range []struct{ target, known, fields, option string }{
			{wwwSite, "origins", oneOrigin, `"cors":["*"]`},
			{objects + "pools/web", "origins,timeouts.connect", `"origins":[{"name":"a","address":"192.0.2.1:80"}]`, `"timeouts":{"retry":"5s"}`},
			{objects + "load-balancers/app", "pools", `"pools":["web"]`, `"https_only":true`},
			{objects + "settings", "compression", `"compression":true`, `"http3":true`},
			{objects + "cache-policy", "max_ttl", `"max_ttl":"1h"`, `"store_set_cookie":true`},
			{"/v1/plans/small", "name", `"name":"small"`, `"zones":7`},
		} {
			for header, keeps := range map[string]bool{knows + tt.known: true, knows + "*": false, "User-Agent: curl": false, releasedCLI: false} {
				p.put(200, tt.target, tt.fields+","+tt.option, header)
				if got := p.put(200, tt.target, tt.fields, header); strings.Contains(got, tt.option) != keeps {
					t.Errorf("%s with %s: %s", tt.target, header, got)
				}
			}
		}
		p.put(412, wwwSite, oneOrigin, knows+"origins", `If-Match: "1"`)
		p.put(412, wwwSite, oneOrigin, knows+"origins", "If-None-Match: *")
		p.put(422, wwwSite, oneOrigin, knows+"paths.*.strip")
		p.put(422, wwwSite, oneOrigin, knows+strings.Repeat("a", 8<<10+1))

		p.put(200, wwwSite, `"redirect":"https://example.net"`)
		if got := p.put(422, wwwSite, oneOrigin, knows+"origins"); !strings.Contains(got, "client_outdated") {
			t.Errorf("a conflict with a kept option is not explained: %s", got)
		}
	})
}

func TestReleasedClientIsWarnedOfEachGuess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		const defaults = `"tls":"none","cache":false,"buffer":true,`
		for _, tt := range []struct{ saved, sent, warning string }{
			{oneOrigin + "," + tierHeader, oneOrigin + `,"body_limit":"5MiB"`, "keeps request_headers"},
			{oneOrigin + "," + tierHeader, oneOrigin, "removes request_headers"},
			{oneOrigin + "," + tierHeader, oneOrigin + `,"cors":["*"]`, ""},
			{oneOrigin, oneOrigin + `,"body_limit":"5MiB"`, ""},
			{`"redirect":"https://example.net"`, `"origins":[]`, "keeps redirect"},
			{`"redirect":"https://example.net"`, oneOrigin, "removes redirect"},
		} {
			p.put(200, wwwSite, defaults+tt.saved)
			saved, err := p.client("operator").Site(t.Context(), "www.example.com")
			p.must(err)
			got := p.put(200, wwwSite, defaults+tt.sent, releasedCLI, fmt.Sprintf(`If-Match: "%d"`, saved.Revision))
			warned := strings.Contains(got, "client_outdated")
			if warned != (tt.warning != "") || !strings.Contains(got, tt.warning) {
				t.Errorf("%s over %s: want the warning %q, got %s", tt.sent, tt.saved, tt.warning, got)
			}
		}
	})
}

func TestOlderGoClientNeverUndoesAConcurrentEdit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		ctx, editor := t.Context(), p.client("editor")
		_, err := editor.CreateZone(ctx, apiNewZone("example.org"))
		p.must(err)
		type olderPool struct {
			Origins []zone.Origin `json:"origins"`
		}
		older := client.Collection[olderPool, olderPool]{Client: editor, Segment: "pools"}
		pool := zone.Pool{Origins: []zone.Origin{{Name: "a", Address: "192.0.2.1:80"}}}
		for range 20 {
			pool.MaxRequests++
			var olderErr error
			var wg sync.WaitGroup
			wg.Go(func() {
				_, _, olderErr = older.Put(ctx, "example.org", "web", olderPool{pool.Origins}, client.WriteOptions{})
			})
			_, _, err := editor.PutPool(ctx, "example.org", "web", pool, client.WriteOptions{})
			wg.Wait()
			p.must(err)
			p.must(olderErr)
			saved, _, err := editor.Pool(ctx, "example.org", "web")
			p.must(err)
			if saved.MaxRequests != pool.MaxRequests {
				t.Fatalf("max_requests = %d, want %d", saved.MaxRequests, pool.MaxRequests)
			}
		}
	})
}
