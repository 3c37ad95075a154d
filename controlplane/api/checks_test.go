package api_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

func (p *plane) runChecks(who, body string, status int, texts ...string) {
	p.t.Helper()
	a := p.request(who, "POST", "/v1/zones/example.com/check-run", body)
	for _, text := range texts {
		if a.status != status || !strings.Contains(a.body, text) {
			p.t.Errorf("%s with %s: %d %s, want %d with %s", who, body, a.status, a.body, status, text)
		}
	}
}

func (p *plane) reportFeatures(features ...string) {
	build := &nodeproto.Build{Version: "v", Features: features}
	p.must(p.nodeClient("node").Ack(p.t.Context(), nodeproto.Ack{Boot: strings.Repeat("a", 32), Build: build}))
}

func TestCheckRunSaysWhyNoNodeReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		_, err := p.client("operator").CreateZone(t.Context(), client.NewZone{Name: "example.com"})
		p.must(err)
		p.runChecks("viewer", `{}`, 200, `"unavailable":"zone_unpublished"`)
		p.publish("first")
		p.runChecks("viewer", `{}`, 200, `"unavailable":"no_node"`)
		p.reportFeatures(feature.TrafficEvidence)
		p.runChecks("viewer", `{}`, 200, `"unavailable":"nodes_outdated"`)
		p.reportFeatures(feature.Names()...)
		p.runChecks("viewer", `{}`, 200, `"unavailable":"no_response"`, `"node":"a node"`)
		p.runChecks("operator", `{}`, 200, `"unavailable":"no_response"`, `"node":"node"`)
	})
}

func TestCheckRunTakesOnlyAnEditorsURLInTheZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		_, err := p.client("operator").CreateZone(t.Context(), client.NewZone{Name: "shop.example.com"})
		p.must(err)
		p.publish("first")
		p.issue("operator", `POST /v1/tokens {"name":"reader","scope":{"actions":["read"]}}`)
		const page = `{"url":"https://www.example.com/a"}`
		p.runChecks("viewer", page, 403, "forbidden")
		p.runChecks("reader", page, 403, "scope")
		p.runChecks("editor", page, 200, `"zone":"example.com"`)
		p.runChecks("editor", `{"url":"https://www.example.net/"}`, 422, "not in the zone")
		p.runChecks("editor", `{"url":"https://www.shop.example.com/"}`, 422, "not in the zone")
		p.runChecks("editor", `{"url":"https://www.example.com:8443/"}`, 422, "without a port")
		p.runChecks("viewer", `{"host":"example.net"}`, 422, "not in the zone")
	})
}

func TestClientKeepsTheHeadersOfChecksThatItDoesNotKnow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		p.publish("first")
		const settings, check = "/v1/zones/example.com/settings", `"checks":{"home":{"url":"https://www.example.com/"`
		const headers = `"request_headers":"Accept: text/html","response_headers":"Etag:"`
		p.put(200, settings, check+","+headers+"}}")
		got := p.put(200, settings, `"http3":true,`+check+"}}", knows+"http3,checks.url")
		if !strings.Contains(got, headers) {
			t.Errorf("the headers are gone: %s", got)
		}
	})
}

func TestCheckRunsOfAWorkspaceTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPlane(t, inMemory)
		p.publish("first")
		p.reportFeatures(feature.Names()...)
		// The node keeps asking for previews, but reports none, so each run waits out its time.
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() {
			var pending evidence.PendingPreviews
			for ctx.Err() == nil {
				pending, _ = p.nodeClient("node").PendingPreviews(ctx, pending.Seen, time.Second)
			}
		}()
		statuses := make(chan int)
		for range 3 {
			go func() { statuses <- p.request("viewer", "POST", "/v1/zones/example.com/check-run", `{}`).status }()
		}
		if got := []int{<-statuses, <-statuses, <-statuses}; !slices.Equal(got, []int{200, 503, 200}) {
			t.Errorf("three runs at once ended with %v", got)
		}
	})
}
