package fleettest_test

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// ownToken returns the fleet as another token of the same user sees it. With actions, the token is scoped.
func (f fleet) ownToken(actions ...string) fleet {
	f.t.Helper()
	request := client.NewToken{Name: "ci-" + strings.Join(actions, "-")}
	if actions != nil {
		request.Scope = &client.TokenScope{Actions: actions}
	}
	token, err := f.API.CreateToken(f.t.Context(), request)
	f.Must(token, err)
	f.token = token.Secret
	return f
}

// bareRequest sends "METHOD /path [BODY]" to the API without a dry run, and checks the response.
func (f fleet) bareRequest(request string, status int, texts ...string) string {
	f.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	req, err := http.NewRequest(parts[0], f.URL+parts[1], strings.NewReader(parts[2]))
	f.Must(req, err)
	req.Header.Set("Authorization", "Bearer "+cmp.Or(f.token, f.Token))
	if strings.Contains(parts[1], "/import") {
		req.Header.Set("Content-Type", "text/dns")
	}
	resp, err := f.HTTP.Do(req)
	f.Must(resp, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if f.Must(body, err); resp.StatusCode != status {
		f.t.Fatalf("%s: got %d, want %d: %s", request, resp.StatusCode, status, body)
	}
	wantText(f.t, string(body), texts...)
	return string(body)
}

func idIn(acceptFlag string) string { return strings.TrimPrefix(acceptFlag, " --accept=") }

func TestPipelinePublishesNoColleaguesDraftByAccident(t *testing.T) {
	simulate(t, func(t *testing.T) {
		owner := startWiki(t)
		ci := owner.ownToken("edit", "publish")
		ci.succeeds("record set example.com v TXT 2")
		ci.matches(applyWiki, "!this includes")

		owner.succeeds("site add hr.example.com --no-tls --origin " + owner.Origin("salaries"))
		ci.succeeds("record set example.com v TXT 3")
		accept := ci.isRefused(applyWiki, "(token ", "--now", "--expect")
		ci.isRefused(applyWiki+" --json", "consent_required", "colleague_edits", idIn(accept))
		ci.isRefused("apply", idIn(accept))
		ci.isRefused("apply --accept-disruption", idIn(accept))
		ci.declines(applyWiki, idIn(accept))
		for _, body := range []string{`{}`, `{"safe":true}`, `{"accept_disruption":true}`} {
			ci.bareRequest("POST /v1/config/apply "+body, http.StatusConflict, "consent_required", idIn(accept))
		}
		ci.bareRequest(`POST /v1/config/apply {"dry_run":true}`, http.StatusOK, idIn(accept))
		owner.strangerGets("http://hr.example.com/", http.StatusNotFound)

		// Consent outlasts the pipeline's next edit, but not the colleague's.
		ci.succeeds("record set example.com v TXT 4")
		ci.isRefused(applyWiki, idIn(accept))
		owner.succeeds("record add example.com idea TXT 1")
		ci.isRefused(applyWiki+accept, "(token ")
		ci.consents(applyWiki)

		owner.succeeds("record set example.com idea TXT 2")
		ci.succeeds(applyWiki + " --expect " + ci.currentPlan().PlanHash)
		owner.answers("idea.example.com", dns.TypeTXT, "2")
	})
}

func TestThoseWhoPublishForOthersAreOnlyTold(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		for i, publisher := range []fleet{w.fleet, w.bob, w.ownToken("publish")} {
			w.ann.succeeds(fmt.Sprint("record set example.com idea TXT ", i))
			wantText(w.t, publisher.agrees(0, "apply"), "that ann@example.com saved")
			w.answers("idea.example.com", dns.TypeTXT, fmt.Sprint(i))
		}
	})
}

func TestOperatorIsAskedAboutColleaguesEditsBesideTheirOwn(t *testing.T) {
	withSharedWiki(t, func(w sharedWiki) {
		w.ann.succeeds("record set example.com idea TXT 1")
		w.succeeds("record set example.com own TXT 1")
		w.declines("apply", "ann@example.com")

		// The answer must not make a direct apply wait for the nodes.
		w.Nodes[0].Crash()
		wantText(w.t, w.agrees(1, "apply", "--direct"), "applied v")

		w.ann.succeeds("record set example.com idea TXT 2")
		w.succeeds("record set example.com own TXT 2")
		w.matches("apply --direct --accept-disruption", "applied v")
	})
}

func TestDraftsOfEarlierReleasesHaveOnlyAUser(t *testing.T) {
	simulate(t, func(t *testing.T) {
		owner := startWiki(t)
		ci, ann := owner.ownToken("edit", "publish"), owner.colleague("ann", "editor")
		forgetTokens := func() {
			owner.execSQL(`UPDATE draft_edit SET holders = json_remove(holders, '$.by') WHERE NOT published`)
		}

		ci.succeeds("record set example.com a TXT 1")
		forgetTokens()
		ci.isRefused("discard example.com", "loses the saved edit") // it may be the owner's
		ci.succeeds(applyWiki)

		owner.succeeds("record set example.com b TXT 1")
		forgetTokens()
		owner.succeeds("discard example.com")

		ann.succeeds("record set example.com c TXT 1")
		forgetTokens()
		ci.isRefused(applyWiki, "ann@example.com")
	})
}

func TestDiscardOfAWholeZoneNeedsConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		o.succeeds("record set example.com v TXT typo")
		o.succeeds("discard example.com")

		o.annDraftsInZone()
		accept := o.isRefused("discard example.com", "ann@example.com loses", "name it after the zone")
		o.isRefused("discard example.com --json", "consent_required", "draft_lost", idIn(accept))
		o.bareRequest("POST /v1/zones/example.com/discard {}", http.StatusConflict, "consent_required", idIn(accept))
		o.bareRequest(`POST /v1/zones/example.com/discard {"dry_run":true}`, http.StatusOK, idIn(accept))
		o.wantOthersUntouched()
		o.succeeds("discard example.com" + accept)

		o.succeeds("record set example.com v TXT owners")
		for _, other := range []fleet{o.ownToken(), o.ownToken("edit")} {
			other.isRefused("discard example.com", "(token ")
		}
	})
}

func TestPublishReplacesOnlyTheSameTokensDraft(t *testing.T) {
	simulate(t, func(t *testing.T) {
		owner := startWiki(t)
		ci := owner.ownToken("edit", "publish")
		ci.succeeds("record set example.com v TXT typo")
		owner.isRefused("record set example.com v TXT mine --publish", "(token ")
		ci.matches("record set example.com v TXT right --publish --wait", "dropped your saved edit")

		owner.succeeds("record set example.com v TXT owners")
		ci.isRefused("record set example.com v TXT mine --publish", "(token ")
		owner.matches("plan", "owners")
	})
}

func TestDeletingAnUnpublishedZoneNeedsConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		draft := func(as fleet) {
			as.succeeds("zone create new.example")
			as.succeeds("record add new.example idea TXT 1")
		}
		draft(o.fleet)
		o.succeeds("zone rm new.example")

		draft(o.ann)
		accept := o.isRefused("zone rm new.example", "ann@example.com loses the saved edit of record idea.new.example TXT")
		o.bareRequest("DELETE /v1/zones/new.example", http.StatusConflict, "draft_lost", idIn(accept))
		wantText(t, o.atTerminal(exitError, strings.NewReader("n\n"), "zone", "rm", "new.example"), idIn(accept))
		o.ann.succeeds("record add new.example more TXT 2")
		o.isRefused("zone rm new.example"+accept, "more.new.example")
		o.agrees(1, "zone", "rm", "new.example")
		o.matches("zone list", "!new.example")
	})
}

func TestImportOfATruncatedFileNeedsConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		records := func(n int) (text string) {
			for i := range n {
				text += fmt.Sprintf("h%d 300 A 192.0.2.1\n", i)
			}
			return text
		}
		replace := func(n int) string { return "zone import new.example --create --replace " + f.fileWith(records(n)) }
		f.succeeds(replace(20))
		accept := f.isRefused(replace(1), "20 records", "19 removed")
		f.isRefused(replace(1)+" --json", "consent_required", "mass_removal")
		f.matches(replace(1)+" --dry-run --json", idIn(accept))
		f.bareRequest("POST /v1/zones/new.example/import?replace=true "+records(1), http.StatusConflict, idIn(accept))
		f.isRefused(replace(2)+accept, "18 removed")

		f.matches(replace(14), "6 removed") // exactly 30%
		f.consents(replace(7))
		f.matches(replace(1)+" --yes-delete", "6 removed")
	})
}

func TestSafeApplyMarksWhatThePlanMarks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.succeeds("record add example.com old A 192.0.2.9 --now")
		f.succeeds("record rm example.com old A")
		f.succeeds("record add example.com note TXT 1")
		f.succeeds("rules set " + rig.Zone + " custom " + f.fileWith("rules:\n- {action: block, expression: 'http.path == \"/x\"'}\n"))
		f.matches(applyWiki, `(?m)^! old.example.com: `, `(?m)^note.example.com: `, `(?m)^! example.com .*custom`)
	})
}
