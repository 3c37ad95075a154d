package fleettest_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// agrees runs a command at a terminal, which must succeed after that many questions.
func (f fleet) agrees(questions int, args ...string) string {
	f.t.Helper()
	out := f.atTerminal(exitGood, strings.NewReader("y\n"), args...)
	if n := strings.Count(out, "[y/N]"); n != questions {
		f.t.Errorf("got %d questions, want %d:\n%s", n, questions, out)
	}
	return out
}

func TestRoutineEditsOfAFileAskOnce(t *testing.T) {
	for _, mode := range []string{"terminal", "script"} {
		t.Run(mode, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				r := startRepository(t)
				const docs, admin = "http://docs.example.com/", homePage + "admin"
				stop := r.keepVisiting(homePage, admin, docs)
				defer stop()
				second := fmt.Sprintf("  docs: {tls: none, origins: http://%s}\n", r.Origin("docs"))
				moved := r.Origin("moved")
				header := moved + ", response_headers: {X-Team: web}"
				password := header + `, paths: {/admin: {auth: {users: {staff: "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="}}}}`
				for _, step := range []struct {
					name, www, others string
					questions         int
				}{
					{"add a site", r.origin, second, 0},
					{"move an origin", moved, second, 0},
					{"add a header", header, second, 0},
					{"add a password", password, second, 1},
					{"remove a site", password, "", 1},
				} {
					elapse(5 * time.Second)
					r.write(rig.Zone, "records: {v: {TXT: ['1']}}\nsites:\n  www: {tls: none, origins: http://"+step.www+"}\n"+step.others)
					began := time.Now()
					var out string
					switch {
					case mode == "terminal":
						out = r.agrees(step.questions, "sync", r.dir, "--publish")
					case step.questions == 0:
						out = r.sync(exitGood, "--publish")
					default:
						out = r.shell(exitGood, r.lineAfter("intended, run: ", r.sync(exitError, "--publish")))
					}
					if took := time.Since(began); took > 30*time.Second || !strings.Contains(out, "✓") || strings.Contains(out, "declare") {
						t.Errorf("%s took %s:\n%s", step.name, took, out)
					}
				}
				elapse(time.Minute) // the bakes must respect the consent too
				wantText(t, r.strangerGets(homePage, http.StatusOK), "moved")
				r.strangerGets(admin, http.StatusUnauthorized)
				r.matches("site list", "!docs")
				r.wantNoDraft()
			})
		})
	}
}

// keepVisiting has five clients request each URL once a second.
func (f fleet) keepVisiting(urls ...string) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var visitors sync.WaitGroup
	visitors.Go(func() {
		for tick := time.Tick(time.Second); ctx.Err() == nil; <-tick {
			for _, url := range urls {
				f.crowd(5, "GET", url)
			}
		}
	})
	return func() {
		cancel()
		visitors.Wait()
	}
}

func TestOneQuestionCoversEffectsAndColleagues(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		o.matches(setWiki+"--body-limit 1MiB --now", "!declare")
		o.matches("diff 2 3", "wiki.example.com", "!load_balancer")
		o.agrees(1, "undo", o.moveWithRecord(""))
		o.wikiServes("wiki")
		o.block("true")
		o.succeeds("record rm example.com v TXT")
		wantText(t, o.agrees(1, "apply"), "ann@example.com", "blocked", "v.example.com")
		o.answers("other.example", dns.TypeTXT, "kept")
		o.agrees(1, "record", "rm", "other.example", "@", "TXT", "--publish", "--wait")
		o.answers("other.example", dns.TypeTXT)
	})
}

func TestPartialUndoOpensNoPage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		id := o.moveWithRecord(passwordFlag(t))
		if offered := o.isRefused("undo "+id, "could open a protected page"); offered != "" {
			t.Errorf("the refusal offers%s", offered)
		}
		consent := evidence.EffectID(evidence.KindPartial, id, rig.Zone, "record v.example.com TXT")
		_, err := o.API.Undo(t.Context(), client.UndoRequest{Change: id, Accept: []string{consent}})
		wantCode(t, err, "exposure")
		o.strangerGets(wikiURL, http.StatusUnauthorized)
	})
}

func TestDiscardNamesWhatOthersLose(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		o.annDraftsInZone()
		o.succeeds("site add new.example.com --origin 192.0.2.1")
		o.agrees(0, "discard", rig.Zone, "new")
		o.matches("plan -v", "!new")
		o.isRefused("discard example.com plan", "'record plan.example.com TXT'")
		o.refusal("discard example.com", "")

		o.succeeds("record set example.com v TXT typo")
		o.succeeds("record set example.com v TXT right --publish --wait")
		o.answers("v.example.com", dns.TypeTXT, "right")
		o.isRefused("record set example.com plan TXT mine --publish", "has a saved edit")

		const loss = "ann@example.com loses the saved edit of record plan.example.com TXT"
		wantText(t, o.atTerminal(exitError, strings.NewReader("n\n"), "discard", rig.Zone), loss)
		o.wantOthersUntouched()
		o.succeeds("change freeze -m incident")
		o.gdn(5, strings.Fields(applyWiki+" --timeout 5s")...)
		o.succeeds("discard example.com" + o.isRefused("discard example.com", loss, "the waiting change"))

		o.succeeds("site add a.third.example --origin 192.0.2.1")
		o.succeeds("site add b.third.example --origin 192.0.2.1")
		o.matches("discard third.example a", "never published", "!note")
		o.matches("site list", "!a.third", "b.third")
	})
}

func TestStatusOffersNoRequestThatWouldBeRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m, set, _ := startTeamSite(t)
		m.ann.succeeds(set + passwordFlag(t))
		m.eve.succeeds(set + "--origin http://" + m.Origin("private"))
		r := m.eve.request()
		m.bob.matches("status", "cannot be published yet", "!review approve", "!--expect")
		m.ann.succeeds(set + "--origin http://" + m.Origin("other"))
		m.bob.isRefused("review approve "+r.ID, "is void", "edited again by ann@")
		m.bob.rejects(publishRequest(r), "is void", "ann@")

		first := m.eve.request()
		m.ann.request()
		m.bob.matches("review reject "+first.ID, "by ann@.* is now void")
	})
}

func TestFirstSyncChecksOriginsAndDirectories(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1, rig.WithControl(func(c *controlhost.ControlConfig) { c.AllowedOrigins = nil }))
		elapse(5 * time.Second)
		r := repository{fleet: f, dir: t.TempDir()}
		const files = "sites: {docs: {files: /srv/docs, tls: none}}\n"
		r.write(rig.Zone, files+"---\nzone: second.example\nsites: {www: {origins: 'http://localhost:3000', tls: none}}\n")
		wantText(t, r.sync(exitError, "--publish"), "localhost:3000", "127.0.0.1", "directory /srv/docs is not allowed")
		wantText(t, r.sync(exitError), "localhost:3000")
		// Unlike a name, a refused address makes the zone invalid, so there is no replay.
		r.write(rig.Zone, "sites: {docs: {files: /srv/docs, tls: none}, www: {origins: 'http://127.0.0.1:3000', tls: none}}")
		wantText(t, r.sync(exitError, "--now"), "127.0.0.1", "directory /srv/docs is not allowed")
		r.write(rig.Zone, files)
		wantText(t, r.sync(exitError, "--publish"), "directory /srv/docs is not allowed")
		r.matches("status", "nothing was published yet", "!example")
		r.write(rig.Zone, "sites: {www: {origins: 'http://192.0.2.1:3000', tls: none}}")
		wantText(t, r.sync(exitGood, "--publish"), "192.0.2.1:3000")
	})
}

func TestExportSparesAFileWithSeveralZones(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := repository{fleet: startFleet(t, 0), dir: t.TempDir()}
		r.write(rig.Zone, "---\nzone: second.example\n")
		wantText(t, r.sync(exitGood), "synced 2 zones")
		for _, name := range []string{rig.Zone, "second.example"} {
			wantText(t, r.refusal("export -o", r.dir, name), "holds several zones")
		}
	})
}

func TestShellCompletion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		o := startOffice(t)
		id := shortid.Of(o.lastChange().ID)
		o.matches("__complete record add o", "^other.example\n:")
		o.matches("__complete apply --zone e", "^example.com\n:")
		o.matches("__complete site set w", "^wiki.example.com\n:")
		o.matches("__complete undo "+id[:4], "^"+id+"\t")
		o.matches("__complete change wait "+id[:4], "^"+id+"\t")
		o.matches("__complete record rm example.com v", "^v\n:")
		o.matches("__complete record rm example.com v T", "^TXT\n:")
		o.matches("__complete rules set example.com cu", "^custom\n:")
		o.matches("__complete rules set example.com custom r", "^:0") // a file
		o.requireReview()
		o.succeeds(setWiki + "--cache")
		o.block("false")
		o.matches("__complete discard example.com w", "^wiki.example.com\n:")
		o.matches("__complete discard example.com r", "^ruleset custom\n:")
		request, err := o.API.RequestReview(t.Context(), rig.Zone, client.NewReview{})
		o.Must(request, err)
		o.matches("__complete review approve "+request.ID[:4], "^"+shortid.Of(request.ID)+"\t")

		hung := o.Serve(":0", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		for _, address := range []string{hung, rig.Refused} {
			began := time.Now()
			o.matches("__complete --api-url http://"+address+" doctor e", "^:")
			if took := time.Since(began); took > time.Second {
				t.Errorf("the completion gave up after %s", took)
			}
		}
	})
}

func TestExportSparesAFileThatItCannotRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := repository{fleet: startFleet(t, 0), dir: t.TempDir()}
		r.write(rig.Zone, "")
		r.sync(exitGood)
		r.write(rig.Zone, "\uFEFF---\nzone: second.example\n")
		wantText(t, r.refusal("export -o", r.dir, rig.Zone), "byte order mark", "nothing was written")
	})
}
