package fleettest_test

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/node"
)

const setShop = "site set shop.example.com "

// passwordFlag returns the flag that gives a site a password.
func passwordFlag(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "htpasswd")
	if err := os.WriteFile(file, []byte("staff:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return " --htpasswd=" + file
}

// succeeds runs a command, and returns all its output.
func (f fleet) succeeds(command string) string {
	f.t.Helper()
	stdout, stderr := f.gdn(exitGood, strings.Fields(command)...)
	return stdout + stderr
}

// isRefused runs a command that must fail with some texts, and returns the flags that it offers.
func (f fleet) isRefused(command string, texts ...string) (accept string) {
	f.t.Helper()
	stdout, stderr := f.gdn(exitError, strings.Fields(command)...)
	wantText(f.t, stdout+stderr, texts...)
	return strings.Join(regexp.MustCompile(` --accept=\w+`).FindAllString(stderr, -1), "")
}

// consents runs a command that needs consent, and repeats it with the offered flags.
func (f fleet) consents(words ...string) {
	f.t.Helper()
	command := strings.Join(words, " ")
	f.succeeds(command + f.isRefused(command, "--accept="))
}

// matchesWithConsent is like consents, but also matches the output of the repeated command.
func (f fleet) matchesWithConsent(command string, patterns ...string) {
	f.t.Helper()
	f.matches(command+f.isRefused(command, "--accept="), patterns...)
}

func (f fleet) strangerGets(url string, status int) (body string) {
	f.t.Helper()
	resp, body, err := f.Nodes[0].Request(url)
	f.Must(resp, err)
	if resp.StatusCode != status {
		f.t.Fatalf("%s: got %d, want %d", url, resp.StatusCode, status)
	}
	return body
}

func startOldShop(t *testing.T, options string) fleet {
	return startShop(t, 1, func(f fleet) string { return "--origin http://" + f.Origin("old") + options })
}

func TestBakeRollsBackAMoveAndKeepsItsPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		f.rollsBackOnHarm()
		f.crowd(20, "GET", "http://shop.example.com/")
		address, failing := f.flakyOrigin()
		f.succeeds(setShop + "--origin http://" + address)
		f.succeeds(setShop + "--path /reports" + passwordFlag(t))
		f.succeeds("apply --safe")
		mistake := f.lastChange()
		failing.Store(true)
		for range 60 {
			f.crowd(5, "GET", "http://shop.example.com/")
			elapse(time.Second)
		}
		wantText(t, f.strangerGets("http://shop.example.com/", http.StatusOK), "old")
		f.strangerGets("http://shop.example.com/reports/q", http.StatusUnauthorized)
		wantText(t, f.succeeds("status example.com"), "only a part", "kept the edits needed for the password of shop.example.com/reports")
		f.succeeds("discard example.com")
		f.succeeds("apply --safe")
		f.strangerGets("http://shop.example.com/reports/q", http.StatusUnauthorized)

		undo := "undo " + mistake.ID
		f.matches(undo+f.isRefused(undo, "served to anyone"), "is live", "!ordinary safe change")
		f.strangerGets("http://shop.example.com/reports/q", http.StatusOK)
	})
}

func TestRevertedTrialNamesItsPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		f.succeeds(setShop + "--origin http://127.0.0.1:9")
		f.succeeds(setShop + "--path /reports" + passwordFlag(t))
		f.gdn(exitReverted, "apply", "--zone", "example.com", "--coordinated", "--confirm-window", "1m", "--accept-disruption", "--accept-impact", "--wait")
		elapse(5 * time.Second)
		const lifted = "without the password of shop.example.com/reports"
		wantText(t, f.lastChange().Reason.Message, lifted)
		wantText(t, f.succeeds("status example.com"), lifted)
	})
}

func TestUndoThatNoNodeHasChecked(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(fleet) string
		asks string
	}{
		"password": {func(f fleet) string { return setShop + passwordFlag(f.t) }, "it lifts the password of shop.example.com"},
		"move":     {func(f fleet) string { return setShop + "--origin http://" + f.Origin("new") }, "no node has checked that it still responds"},
		"timeout":  {edit: func(fleet) string { return setShop + "--origin-timeout 90s" }},
		"record":   {edit: func(fleet) string { return "record add example.com note TXT a" }},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startOldShop(t, " --path /reports"+passwordFlag(t))
				f.force(c.edit(f))
				f.Disconnect("edge-1")
				var accept string
				if c.asks != "" {
					_, err := f.API.Undo(t.Context(), client.UndoRequest{Change: f.ownLastChange()})
					wantCode(t, err, "consent_required")
					accept = f.isRefused("undo LAST", c.asks)
				}
				wantText(t, f.succeeds("undo LAST --wait=false"+accept), "no node")
			})
		})
	}
}

func TestUndoInAProtectedZoneAsksNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, passwordFlag(t))
		f.block(`http.path == "/admin"`)
		f.force()
		f.force(setShop + "--origin http://" + f.Origin("new"))
		f.force(setShop + "--origin-timeout 90s")
		f.force("record add example.com note TXT a")
		f.block(`http.path == "/admin"`, `http.path == "/debug"`)
		f.force()
		for _, version := range []string{"v3", "v4", "v5"} {
			wantText(t, f.succeeds("undo "+version), "is live")
		}
		f.strangerGets("http://shop.example.com/", http.StatusUnauthorized)
		f.strangerGets("http://shop.example.com/debug", http.StatusForbidden)
	})
}

func TestUndoOfAMoveAfterThePasswordHasGone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, passwordFlag(t))
		f.force(setShop + "--origin http://" + f.Origin("public"))
		f.force(setShop + "--unset user")
		accept := f.isRefused("undo v2", "served again without the password of shop.example.com")
		wantText(t, f.strangerGets("http://shop.example.com/", http.StatusOK), "public")
		f.succeeds("undo v2" + accept)
		wantText(t, f.strangerGets("http://shop.example.com/", http.StatusOK), "old")
	})
}

func TestRollbackNamesWhatItOpens(t *testing.T) {
	for _, flags := range []string{"--emergency", "--zone example.com --accept-disruption"} {
		t.Run(flags, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startOldShop(t, "")
				f.force(setShop + passwordFlag(t))
				wantText(t, f.succeeds("rollback --wait "+flags), "it lifts the password of shop.example.com")
				f.strangerGets("http://shop.example.com/", http.StatusOK)
			})
		})
	}
}

func TestNewSiteWaitsForTheRuleThatClosesIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		f.crowd(20, "GET", "http://shop.example.com/")
		f.block(`ip.src != ip("192.0.2.1")`)
		f.isRefused("apply --safe")
		const together = "apply --safe --zone example.com"
		addAdmin := "site add admin.example.com --no-tls --origin http://" + f.Origin("private")
		f.rejects(strings.Fields(addAdmin+" --now"), "ruleset custom")
		f.strangerGets("http://admin.example.com/", http.StatusNotFound)
		f.succeeds(addAdmin)
		f.consents(together)
		f.strangerGets("http://admin.example.com/", http.StatusForbidden)
	})
}

func TestQueuedMoveFailsIfItsPasswordIsUndone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		f.force(setShop + passwordFlag(t))
		f.succeeds("change freeze")
		f.succeeds(setShop + "--origin http://" + f.Origin("private"))
		f.succeeds("apply --safe --wait=false")
		move := f.lastChange()
		f.consents("undo v2")
		f.succeeds("change resume")
		f.isRefused("change wait "+move.ID, "planned behind the password of shop.example.com")
		wantText(t, f.strangerGets("http://shop.example.com/", http.StatusOK), "old")
	})
}

// startTeamSite returns a team with a public site, the start of a command that edits it, and its URL.
func startTeamSite(t *testing.T) (m team, set, url string) {
	m = startTeam(t)
	host := "app." + m.zone
	m.eve.succeeds("site add " + host + " --no-tls --origin http://" + m.Origin("public"))
	m.bob.gdn(exitGood, publishRequest(m.eve.request())...)
	return m, "site set " + host + " ", "http://" + host + "/"
}

func TestReviewedOriginWaitsForAColleaguesPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m, set, url := startTeamSite(t)
		m.ann.succeeds(set + passwordFlag(t))
		m.eve.succeeds(set + "--origin http://" + m.Origin("private"))
		together := "apply --safe --zone " + m.zone
		for range 2 { // asking again returns the open request
			wantText(t, m.eve.succeeds("review request "+m.zone), "cannot be published yet", "by ann@", together)
		}
		m.bob.isRefused(strings.Join(publishRequest(m.eve.request()), " "), "without the password of app.", together)
		m.bob.consents(together)
		m.strangerGets(url, http.StatusUnauthorized)
	})
}

func TestRejectionDoesNotPartAnOriginFromItsPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m, set, url := startTeamSite(t)
		m.eve.succeeds(set + "--body-limit 1MiB")
		m.bob.succeeds("review reject -m no " + m.eve.request().ID)
		m.ann.succeeds(set + "--origin http://" + m.Origin("private") + passwordFlag(t))
		m.bob.isRefused("apply --safe", "without the password of app.", "gdn review request "+m.zone)
		m.bob.consents(publishRequest(m.ann.request())...)
		m.strangerGets(url, http.StatusUnauthorized)
	})
}

func TestRequestIncludesItsAuthorsWithdrawnPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m, set, url := startTeamSite(t)
		m.eve.succeeds(set + passwordFlag(t))
		m.eve.succeeds("review reject -m later " + m.eve.request().ID)
		m.eve.succeeds(set + "--origin http://" + m.Origin("private"))
		m.bob.consents(publishRequest(m.eve.request())...)
		m.strangerGets(url, http.StatusUnauthorized)
	})
}

func TestHeldNodeDoesNotCheckAnUndoForALateOne(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startShop(t, 2, func(f fleet) string { return "--origin http://" + f.Origin("old") })
		f.force(setShop + passwordFlag(t))
		f.Must(f.Nodes[1].Hold(t.Context(), node.HoldRequest{}))
		elapse(5 * time.Second)
		f.Disconnect("edge-1")
		f.isRefused("undo v2 --wait=false", "it lifts the password of shop.example.com")
	})
}

func TestStatusDoesNotAskAgainForAQueuedPassword(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startOldShop(t, "")
		f.succeeds("change freeze")
		f.succeeds(setShop + passwordFlag(t))
		f.consents("apply --safe --wait=false")
		f.matches("status", "queued", "!needs consent", "!gdn discard")
	})
}
