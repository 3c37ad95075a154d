package api_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	knows      = "X-Guardyn-Known-Fields: "
	wwwSite    = "/v1/sites/www.example.com"
	oneOrigin  = `"origins":["http://192.0.2.1:80"]`
	tierHeader = `"request_headers":{"X-Tier":"edge"}`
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
			for header, keeps := range map[string]bool{knows + tt.known: true, knows + "*": false, "User-Agent: curl": false} {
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

func TestOwnClientThatListsNoFieldsIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		p.put(200, wwwSite, oneOrigin+","+tierHeader)
		for target, fields := range map[string]string{
			wwwSite: oneOrigin, "/v1/zones/example.com/settings": `"compression":true`, "/v1/plans/small": `"name":"small"`,
		} {
			got := p.put(422, target, fields, "User-Agent: gdn")
			if !strings.Contains(got, "client_outdated") || !strings.Contains(got, "upgrade the client") {
				t.Errorf("%s: %s", target, got)
			}
		}
		if got := p.request("operator", "GET", wwwSite, ""); !strings.Contains(got.body, tierHeader) {
			t.Errorf("the site has lost its header: %s", got.body)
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
