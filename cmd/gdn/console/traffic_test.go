package console_test

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// browse sends a request for each path from each of eight clients, every five seconds.
func (s *site) browse(d time.Duration, paths ...string) {
	for range d / (5 * time.Second) {
		for _, path := range paths {
			s.crowd(8, "GET", path)
		}
		time.Sleep(5 * time.Second)
	}
	synctest.Wait()
}

var tags = regexp.MustCompile(`(\s|<[^>]*>)+`)

// reads checks that the text of the page matches each pattern.
func (p *page) reads(patterns ...string) *page {
	t, text := p.visitor.t, tags.ReplaceAllString(p.body, " ")
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("%s lacks %s:\n%.4000s", p.path, pattern, text)
		}
	}
	return p
}

func TestNoRaceChangeShowsWhyABakeRolledItBack(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.rollsBackOnHarm()
		var lost atomic.Bool
		s.browse(time.Minute, "/", "/cart")
		s.setOrigin(s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			if lost.Load() && r.URL.Path == "/cart" {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprint(w, "page")
		}))
		moved := s.outcome(s.get("/review").submit("publish"), func() { s.crowd(5, "GET", "/cart") }).path
		lost.Store(true)
		s.browse(3*time.Minute, "/", "/cart")

		s.get(moved).want(200, ">Failed and rolled back<", "!--accept").reads(
			`Rolled back automatically .* returned 4xx .* Open the undo`, `What was checked Method Safe: trial`,
			`Before \S+ \S+ [1-9]\d+ 0% 0% [\d.]+ ms`, `After \S+ \S+ \d+ [1-9][\d.]*% 0%`, `After the undo \S+ \S+ [1-9]\d* 0% 0%`)
		s.get(example+"/history").want(200, "returned 4xx", "!--accept", "Undo of version ", "!Rolled back to version")
	})
}

func TestChangeShowsAcceptedEffectsAndWhoUndidIt(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.crowd(20, "GET", "/cart")
		s.block(`http.path == "/cart"`)
		refused := s.get("/review").submit("publish")
		id := effectBox.FindStringSubmatch(refused.body)[1]
		blocked := s.outcome(refused.submit("publish", "accept", id)).want(200, "!"+id).reads(`Accepted effects www.example.com: .*blocked`)
		asked := s.get(blocked.path + "/undo")
		undo := s.outcome(asked.submit("undo", "accept", effectBox.FindStringSubmatch(asked.body)[1], "message", "the cart "+markup))
		s.get(blocked.path).want(200, undo.path, "!"+markup).reads(`Undone by \S+@\S+ just now. The cart `)
	})
}

func TestRollbackOfAllZonesHidesItsAuthorFromTenants(t *testing.T) {
	p := newPlane(t)
	p.addZone("example.com", "www 300 A 192.0.2.1")
	p.apply()
	added := "/changes/" + must(p.client.ChangeZone(t.Context(), "example.com", addText("a", "text"))).Change.ID
	p.awaitTurn(added)
	must(p.client.Rollback(t.Context(), client.RollbackRequest{Version: 1, AcceptDisruption: true, Message: "confidential"}))
	p.signIn("operator").get(added).want(200, "Undone by operator@example.com")
	p.signIn("viewer").get(added).want(200, "Undone by operator just", "/changes/v2-v1?zone=example.com", "!confidential")
}

func TestTrafficShowsFailingPathsAndChangesByHost(t *testing.T) {
	withSite(t, func(t *testing.T, s *site) {
		s.setOrigin(s.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
			w.WriteHeader(cmp.Or(map[string]int{"/v1/orders": 500, "/": 200}[r.URL.Path], 404))
		}))
		s.Publish()
		must(s.API.AddSite(t.Context(), client.NewSite{Host: "api.example.com", Origins: []string{s.Origin("api")}, NoTLS: true}))
		s.Publish()
		text := "/changes/" + must(s.API.ChangeZone(t.Context(), rig.Zone, addText("note", "text"))).Change.ID
		_, _, err := s.Nodes[0].Request("http://api.example.com/status")
		check(err)
		s.crowd(3, "GET", "/<b>/gone")
		for range 2 {
			s.crowd(1, "GET", "/v1/orders")
			s.browse(35 * time.Second)
		}

		for _, period := range []string{"hour", "day"} {
			all := s.get(example+"/traffic?period="+period).want(200, "!<b>", "api.example.com/status")
			all.reads(`www.example.com/v1 500 Internal Server Error 2 1 minute ago just now www.example.com/\S+ 404 Not Found 3 `)
			if n := strings.Count(all.body, text); n != 2 {
				t.Errorf("a TXT record has %d links, want one on the chart of queries and one in the list", n)
			}
			s.get(example+"/traffic?host=api.example.com&period="+period).
				want(200, "/changes/v3?", "!Failing paths", "!"+text, "!DNS queries").reads(`Requests 1 in the last`, `Median latency`)
		}
		s.get(example+"/traffic?host=www.example.com").want(200, "Failing paths", "/changes/v2?", "!/changes/v3?", "!api.example.com/status")
		s.get(example+"/traffic?host=www.example.com&period=week").want(200, "This is the whole zone")
		s.get("/changes/v3?zone=example.com").want(200, "origins of api", "Traffic of api.example.com", "!site-api", "!origin-01")
	})
}
