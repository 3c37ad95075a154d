package fleettest_test

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// These tests publish several changes of one object.

const (
	blockCheckout = `http.path == "/checkout"`
	blockGit      = `http.path == "/.git"`
)

// applySafely publishes the saved edits, and returns the change's ID.
func (f fleet) applySafely() string {
	f.t.Helper()
	f.gdn(exitGood, "apply", "--safe")
	return f.lastChange().ID
}

// browse lets eight clients visit a path for some seconds. It stops early once a path other than the
// front page is served, and returns the seconds that it took.
func (f fleet) browse(path string, seconds int) int {
	for i := range seconds {
		if f.crowd(8, "GET", homePage); path != "" && f.crowd(8, "GET", homePage+path) == "page" {
			return i
		}
		elapse(time.Second)
	}
	return seconds
}

// prepareMisrouting publishes an origin with one broken page, and lets bakes roll back.
func (f fleet) prepareMisrouting() {
	f.rollsBackOnHarm()
	f.edit("good", f.Serve(":0", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "page")
	}))
	f.Publish()
	f.browse("", 5)
}

// misroute saves rules that send requests to the broken page. Unlike a block, a bake may roll those back.
func (f fleet) misroute(expressions ...string) {
	f.t.Helper()
	var rules []zone.Rule
	for _, e := range expressions {
		rules = append(rules, zone.Rule{Expression: e, Action: zone.ActionRewrite, Parameters: zone.Parameters{Path: "/broken"}})
	}
	_, _, err := f.API.PutRuleset(f.t.Context(), rig.Zone, "transform_request", client.Ruleset{Rules: rules}, client.WriteOptions{})
	f.Must(nil, err)
}

func TestBakeOutlastsOtherEditsOfItsObject(t *testing.T) {
	for name, later := range map[string][]string{"alone": nil, "another rule": {blockCheckout, blockGit}, "a rule above": {blockGit, blockCheckout}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startSite(t, 1)
				f.prepareMisrouting()
				f.misroute(blockCheckout)
				first := f.applySafely()
				if later != nil {
					f.misroute(later...)
					f.applySafely()
				}
				seconds := f.browse("checkout", rollbackSeconds)
				if seconds == rollbackSeconds {
					t.Fatal("the rule was not rolled back")
				}
				t.Logf("rolled back after %d s", seconds)
				if later != nil {
					f.visit(homePage+".git", http.StatusInternalServerError, f.Nodes...)
				}
				f.prints([]string{"undo", first}, "already been undone")
			})
		})
	}
}

func TestBakeReportsARuleThatItCannotRevert(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.prepareMisrouting()
		f.misroute(blockCheckout)
		f.applySafely()
		f.misroute(blockCheckout + " || " + blockGit)
		f.applySafely()
		if f.browse("checkout", rollbackSeconds) < rollbackSeconds {
			t.Fatal("the later edit was lost")
		}
		f.prints([]string{"status"}, "could not roll", "rule 1 of ruleset transform_request")
	})
}

func TestDeclaringACheckStopsNoBake(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.gdn(exitGood, "settings", "set", rig.Zone, "compression=on")
		f.gdn(exitGood, "apply", "--wait", "--coordinated", "--confirm-window=1m", "--soak=1s", "--bake=30m")
		id := f.Rollout(client.CurrentRollout).ID
		f.gdn(exitGood, "check", "add", rig.Zone, "home", homePage, "--now")
		elapse(2 * time.Second)
		if state := f.Rollout(id).Evidence.Bake.State; state != "watching" {
			t.Errorf("the bake is %s", state)
		}
	})
}

func TestUndoKeepsDescriptionsDisabledRulesAndDrafts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		// A capital letter is a disabled rule.
		rules := func(names string) (all []zone.Rule) {
			for name := range strings.FieldsSeq(names) {
				path := strings.ToLower(name)
				r := zone.Rule{Description: "about " + path, Expression: fmt.Sprintf(`http.path == "/%s"`, path), Action: zone.ActionBlock}
				if path != name {
					r.Enabled = new(false)
				}
				all = append(all, r)
			}
			return all
		}
		save := func(names string) {
			err := rig.PutCustomRules(t.Context(), f.API, rig.Zone, rules(names))
			f.Must(nil, err)
		}
		save("a B c d E f")
		f.applySafely()
		save("a B D e f")
		mistake := f.applySafely()
		save("a B D e f later")
		f.putPool(rig.Zone, "spare", zone.Pool{Origins: []zone.Origin{{Name: "a", Address: f.Origin("spare")}}})
		f.applySafely()
		save("a B D e f later draft")

		f.gdn(exitGood, "undo", mistake)
		for path, status := range map[string]int{"c": http.StatusForbidden, "e": http.StatusOK, "later": http.StatusForbidden, "draft": http.StatusOK} {
			f.visit(homePage+path, status, f.Nodes...)
		}
		wantSaved := func(names string) {
			t.Helper()
			saved, _, err := f.API.Ruleset(t.Context(), rig.Zone, "custom")
			f.Must(saved, err)
			if !reflect.DeepEqual(saved.Rules, rules(names)) {
				t.Errorf("want %q, but the saved rules are %+v", names, saved.Rules)
			}
		}
		wantSaved("a B c d E f later draft")
		f.gdn(exitGood, "discard", rig.Zone)
		wantSaved("a B c d E f later")
	})
}

func TestConflictNamesTheFieldAndOnlyTheChangesInItsWay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		var ids []string
		for _, setting := range []string{"soa.retry=100", "version_header=on", "soa.retry=200", "no_events=on", "soa.retry=300", "soa.refresh=9000"} {
			f.gdn(exitGood, "settings", "set", rig.Zone, setting)
			ids = append(ids, f.applySafely())
		}
		out, errs := f.gdn(exitError, "undo", ids[0], "--json")
		chain := fmt.Sprintf(": gdn undo %s && gdn undo %s && gdn undo %s", shortid.Of(ids[4]), shortid.Of(ids[2]), shortid.Of(ids[0]))
		wantText(t, out+errs, "has replaced soa retry of settings", chain, "gdn rollback v1 --emergency --zone example.com")
		for _, i := range []int{4, 2, 0} {
			f.gdn(exitGood, "undo", ids[i])
		}
		f.wantNoDraft()
	})
}

func TestUndoIsOrdinaryIfLaterEditsRelyOnIt(t *testing.T) {
	for name, c := range map[string]struct {
		added, later string
		ordinary     bool
	}{
		"last address":           {"db A 192.0.2.2", "set db A 192.0.2.2", true},
		"last of another family": {"db AAAA 2001:db8::1", "rm db A 192.0.2.1", true},
		"target of an alias":     {"new A 192.0.2.2", "add app CNAME new.example.com.", true},
		"another address":        {"db A 192.0.2.2", "add db A 192.0.2.3", false},
		"another name":           {"new A 192.0.2.2", "add app CNAME db.example.com.", false},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startSite(t, 1)
				record := func(command string) string {
					words := strings.Fields(command)
					f.gdn(exitGood, append([]string{"record", words[0], rig.Zone}, words[1:]...)...)
					return f.applySafely()
				}
				record("add db A 192.0.2.1")
				first := record("add " + c.added)
				record(c.later)
				out, errs := f.gdn(exitGood, "undo", first, "--dry-run")
				if strings.Contains(out+errs, "ordinary safe change") != c.ordinary {
					t.Errorf("want ordinary = %t:\n%s%s", c.ordinary, out, errs)
				}
			})
		})
	}
}

// After the undo, the later rule is where the undone one was.
func TestUndoneVersionStaysUndoneBesideALaterRule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.block(blockCheckout)
		f.Publish()
		f.block(blockCheckout, blockGit)
		f.Publish()
		f.gdn(exitGood, "undo", "v2")
		f.prints([]string{"undo", "v2"}, "already been undone")
		f.matches("history --zone example.com", `v2 .*undone`)
	})
}
