package fleettest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/node"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const (
	shopFront  = "http://shop.example.com/"
	isCart     = `http.path == "/cart"`
	isOutsider = ` && ip.src != ip("192.0.2.1")`
)

func (f fleet) visitCart(seconds int) {
	for range seconds {
		f.crowd(6, "GET", shopFront)
		f.crowd(4, "GET", shopFront+"cart")
		elapse(time.Second)
	}
}

// advisedUndo waits for the warning about /cart, and returns its command.
func (f fleet) advisedUndo() string {
	f.t.Helper()
	f.visitCart(25)
	return "undo " + f.lineAfter("    gdn undo ", f.succeeds("status example.com"))
}

func TestWarningNamesTheChangeThatEditedItsRule(t *testing.T) {
	for name, protectStaff := range map[string]func(fleet){
		"password":     func(f fleet) { f.force(setShop + "--path /staff" + passwordFlag(f.t)) },
		"earlier rule": func(f fleet) { f.block(`http.path == "/staff"`, isCart); f.force() },
		"later rule":   func(f fleet) { f.block(isCart, `http.path == "/staff"`); f.force() },
		"many changes": func(f fleet) {
			for _, path := range []string{"/a", "/b", "/c", "/staff"} {
				f.force(setShop + "--path " + path + passwordFlag(f.t))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startOldShop(t, "")
				f.visitCart(5)
				f.block(isCart)
				f.force()
				protectStaff(f)
				closed, _, err := f.Nodes[0].Request(shopFront + "staff")
				f.Must(closed, err)
				f.succeeds(f.advisedUndo())
				f.matches("status example.com", "!That began after")
				f.strangerGets(shopFront+"cart", http.StatusOK)
				f.strangerGets(shopFront+"staff", closed.StatusCode)
			})
		})
	}
}

func TestWarningExcusesOnlyItsRule(t *testing.T) {
	for name, c := range map[string]struct {
		rules          []string
		password, asks string
	}{
		"password":            {[]string{isCart}, "/staff", "the password of shop.example.com/staff"},
		"password behind it":  {[]string{isCart}, "/cart", "the password of shop.example.com/cart"},
		"rule without visits": {[]string{isCart, `http.path == "/staff"`}, "", "/staff"},
		"rule on addresses":   {[]string{isCart + isOutsider}, "", "ip.src"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startOldShop(t, "")
				f.visitCart(5)
				f.block(c.rules...)
				if c.password != "" {
					f.succeeds(setShop + "--path " + c.password + passwordFlag(t))
				}
				f.force()
				undo := f.advisedUndo()
				_, err := f.API.Undo(t.Context(), client.UndoRequest{Change: f.ownLastChange()})
				wantCode(t, err, "consent_required")
				f.succeeds(undo + f.isRefused(undo, c.asks))
				f.strangerGets(shopFront+"cart", http.StatusOK)
			})
		})
	}
}

func TestUndoOfARuleWithALaterSiteBehindIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		f.block(`http.host.endsWith(".internal.example.com")` + isOutsider)
		f.force()
		f.force("site add wiki.internal.example.com --no-tls --origin " + f.Origin("private"))
		f.strangerGets("http://wiki.internal.example.com/", http.StatusForbidden)
		f.succeeds("undo v2" + f.isRefused("undo v2", "later changes rely on", "wiki.internal.example.com"))
		f.strangerGets("http://wiki.internal.example.com/", http.StatusOK)
	})
}

func TestDiscardKeepsASavedSiteProtected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		f.visitCart(5)
		save := func() {
			f.succeeds("site add hr.example.com --no-tls --origin " + f.Origin("private"))
			f.block(`http.host == "hr.example.com"`+isOutsider, isCart)
		}
		save()
		_, err := f.API.Discard(t.Context(), rig.Zone, client.DiscardRequest{Only: &[]string{"ruleset custom"}})
		wantCode(t, err, "consent_required")
		f.takes(remedy.DropRefused, f.refusal("apply --safe"))
		f.force(setShop + "--origin-timeout 90s")
		f.strangerGets("http://hr.example.com/", http.StatusNotFound)

		save()
		question := f.refusal("discard example.com", "ruleset custom")
		wantText(t, question, "would serve hr.example.com without the block rule")
		f.takes(remedy.AcceptOne, question)
		f.force()
		f.strangerGets("http://hr.example.com/", http.StatusOK)
	})
}

func (f fleet) publishAddresses(list string, items ...string) {
	f.t.Helper()
	file := filepath.Join(f.t.TempDir(), "list.yaml")
	f.Must(nil, os.WriteFile(file, fmt.Appendf(nil, "kind: ip\nitems: [%s]\n", strings.Join(items, ", ")), 0o600))
	f.force("list set example.com " + list + " " + file)
}

func TestWaysBackWhileABanListChanges(t *testing.T) {
	for _, way := range []string{"undo", "hold", "bake"} {
		for _, office := range []string{"192.0.2.2", "0.0.0.0/0"} {
			t.Run(way+" with "+office, func(t *testing.T) {
				simulate(t, func(t *testing.T) { takeBackBesideBans(t, way, office) })
			})
		}
	}
}

// takeBackBesideBans moves a site, adds an item to the office's list, and tries one way back.
func takeBackBesideBans(t *testing.T, way, office string) {
	f := startOldShop(t, "")
	banned := 0
	refreshBans := func() {
		banned++
		f.publishAddresses("bans", fmt.Sprint("203.0.113.", banned))
		for range 30 {
			f.crowd(10, "GET", shopFront)
			elapse(2 * time.Second)
		}
	}
	refreshBans()
	f.block(`in_list(ip.src, "bans")`, `http.path == "/staff" && !in_list(ip.src, "office")`)
	f.publishAddresses("office", "192.0.2.1")
	address, failing := f.flakyOrigin()
	f.succeeds(setShop + "--origin http://" + address)
	f.visitCart(5)
	f.succeeds("apply --safe --bake 30m --wait=false")
	f.visitCart(15)
	move := f.lastChange()
	f.publishAddresses("office", "192.0.2.1", office)
	refreshBans()

	isWide := office == "0.0.0.0/0"
	switch {
	case way == "bake":
		failing.Store(true)
	case way == "hold":
		_, err := f.Nodes[0].Hold(t.Context(), node.HoldRequest{Undo: move.Version})
		if (err != nil) != isWide {
			t.Fatalf("the hold returns %v", err)
		}
	case isWide:
		f.isRefused("undo "+move.ID, "served again without")
	default:
		f.succeeds("undo " + move.ID)
	}
	refreshBans()
	f.succeeds("discard example.com") // a rollback leaves the move saved
	refreshBans()
	_, body, err := f.Nodes[0].Request(shopFront)
	f.Must(body, err)
	if isBack := body == "old"; isBack == isWide {
		t.Fatalf("the site serves %q:\n%s", body, f.succeeds("status example.com"))
	}
	// A hold must still follow.
	f.force(setShop + passwordFlag(t))
	f.strangerGets(shopFront, http.StatusUnauthorized)
}

func TestEditOfAWorkingAuthenticationService(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		service := f.authService()
		f.force(setShop + "--forward-auth " + service + "/verify")
		const edit = setShop + "--now --forward-auth "
		if accept := f.isRefused(edit+closedOrigin+"/verify", "every visitor gets 502"); accept != "" {
			t.Errorf("consent to a dead service is offered:%s", accept)
		}
		f.isRefused(edit+service+"/health", "served to anyone")
		f.succeeds(edit + f.authService() + "/verify")
		refusal := f.refusal(edit + "http://" + f.Origin("any page") + "/verify")
		wantText(t, refusal, "served to anyone")
		f.strangerGets(shopFront, http.StatusUnauthorized)
		f.takes(remedy.AcceptOne, refusal)
		f.strangerGets(shopFront, http.StatusOK)
	})
}

func TestOfferedApplyStopsForAnotherEditor(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		o.block("true")
		o.succeeds(setWiki + "--request-header X-Api-Key:first")
		refusal := o.refusal("apply --safe")
		o.ann.succeeds(setWiki + "--request-header X-Api-Key:second")
		o.ann.succeeds("record add other.example unfinished TXT 1")
		for _, advice := range []string{"intended, run: ", remedy.ApplyOthers.Run()} {
			wantText(t, o.shell(exitError, o.lineAfter(advice, refusal)), "The plan has changed")
		}
	})
}
