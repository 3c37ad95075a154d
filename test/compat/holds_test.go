package compat

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// In the fixture "holds", two nodes have held back v2 since v3. Each other version also writes its
// number to a record of other.example.
//
//	v1  serves the three pages below
//	v2  blocks /cart by mistake
//	v3  blocks /admin
//	v4  gives the staff's site a password; the node "following" stops here
//	v5  narrows the rule of v2 to /cart/debug; the node "conflicting" stops here
const (
	cartPage  = "www.example.com/cart"
	adminPage = "www.example.com/admin"
	staffPage = "staff.example.com/"
)

// expectStatus requests a page once, so that even a brief wrong response fails the test.
func (n node) expectStatus(t testing.TB, page string, allowed ...int) {
	t.Helper()
	host, path, _ := strings.Cut(page, "/")
	req, err := http.NewRequest("GET", "http://"+n.http+"/"+path, nil)
	check(t, err)
	req.Host, req.Close = host, true
	resp, err := (&http.Client{Timeout: timeout}).Do(req)
	check(t, err)
	defer resp.Body.Close()
	if !slices.Contains(allowed, resp.StatusCode) {
		t.Errorf("GET %s: %s, want one of %v", page, resp.Status, allowed)
	}
}

func (n node) expectProtections(t testing.TB) {
	t.Helper()
	n.expectStatus(t, adminPage, http.StatusForbidden)
	n.expectStatus(t, staffPage, http.StatusUnauthorized)
}

func TestReleasedHoldKeepsLaterProtections(t *testing.T) {
	each(t, since(sixthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "holds").upgrade(sqliteURL).with(allowFiles)
		// The second start reads what the first has stored.
		for range 2 {
			n := g.startNode("following")
			n.expectDNS(t, "other.example", dns.TypeTXT, `"v4"`)
			n.expectStatus(t, cartPage, http.StatusOK)
			n.expectProtections(t)
			n.stop()
		}
		g.expectIntactState("following")
	})
}

func TestReleasedHistoryAllowsANewHold(t *testing.T) {
	each(t, since(sixthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "holds").upgrade(sqliteURL).with(allowFiles)
		n := g.startNode("following")
		n.expectDNS(t, "other.example", dns.TypeTXT, `"v4"`)
		listed := decode[any](t, g.run("node hold following --list --json"))
		changes := []any{object{"version": 4.0}, object{"version": 3.0}, object{"version": 2.0}}
		check(t, contains("history", listed, changes))

		g.run("node release following --yes")
		n.expectStatus(t, cartPage, http.StatusForbidden)
		g.run("node hold following --undo 2 --yes")
		n.expectStatus(t, cartPage, http.StatusOK)
		n.expectProtections(t)
	})
}

// The held-back rule cannot be taken out of v5. The node may close the zone's sites instead.
func TestReleasedHoldOutlastsAConflictingVersion(t *testing.T) {
	each(t, since(sixthRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "holds").upgrade(sqliteURL).with(allowFiles)
		n := g.startNode("conflicting")
		n.expectDNS(t, "other.example", dns.TypeTXT, `"v5"`)
		n.expectStatus(t, cartPage+"/debug", http.StatusNotFound, http.StatusServiceUnavailable)
		n.expectStatus(t, staffPage, http.StatusUnauthorized, http.StatusServiceUnavailable)
		n.expectStatus(t, adminPage, http.StatusForbidden, http.StatusServiceUnavailable)

		g.run("node release conflicting --yes")
		n.expectStatus(t, cartPage+"/debug", http.StatusForbidden)
		n.expectStatus(t, cartPage, http.StatusOK)
		n.expectProtections(t)
	})
}

// The zone of the node "conflicting" has stayed at v4 without v2, and must continue to be served like that.
func TestReleasedHoldStaysBehind(t *testing.T) {
	each(t, since(seventhRelease), func(t *testing.T, r release) {
		g := r.unpack(t, "holds").upgrade(sqliteURL).with(allowFiles)
		g.serve(sqliteURL)
		n := g.startNode("conflicting")
		n.expectDNS(t, "other.example", dns.TypeTXT, `"v5"`)
		n.expectStatus(t, cartPage, http.StatusOK)
		n.expectProtections(t)
		testwait.Eventually(t, "the hold's problem", func() error {
			if status := g.run("status --json"); !strings.Contains(status, `"held_behind"`) {
				return fmt.Errorf("status: %s", status)
			}
			return nil
		})
	})
}
