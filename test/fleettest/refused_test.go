package fleettest_test

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

const wikiURL = "http://wiki.example.com/"

// startWiki publishes wiki.example.com and a record, and gives both visitors.
func startWiki(t *testing.T, options ...rig.Option) fleet {
	f := startFleet(t, 1, options...)
	f.gdn(exitGood, "site", "add", "wiki.example.com", "--origin", f.Origin("wiki"), "--no-tls", "--redirect-from", "w.example.com")
	f.gdn(exitGood, "record", "add", rig.Zone, "v", "TXT", "1")
	f.gdn(exitGood, "apply", "--wait")
	f.crowd(5, "GET", wikiURL)
	f.answers("v.example.com", dns.TypeTXT, "1")
	return f
}

// loseSamples restarts the only node, without the requests that it has had time to save.
func (f fleet) loseSamples() {
	f.t.Helper()
	f.Nodes[0].Stop()
	f.Must(nil, os.RemoveAll(filepath.Join(f.Nodes[0].StateDir(), "learned-checks.jsonl")))
	f.Nodes[0].Start()
	f.reports(map[string]any{"cohort": true, "stale": false})
}

// atTerminal runs a command for a person whose answers come from keyboard.
func (f fleet) atTerminal(want int, keyboard io.Reader, args ...string) string {
	f.t.Helper()
	var out strings.Builder
	exit := cli.Run(f.t.Context(), args, cli.Env{
		Stdin: keyboard, Stdout: &out, Stderr: &out, Transport: f.HTTP.Transport, StdoutIsTerminal: true,
		ReadSecret: func(context.Context) (string, error) { return "", io.EOF },
		Environ:    []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + cmp.Or(f.token, f.Token), "NO_COLOR=1"},
	})
	if exit != want {
		f.t.Fatalf("gdn %s: exit code %d, want %d:\n%s", strings.Join(args, " "), exit, want, &out)
	}
	return out.String()
}

func (f fleet) savedPlan() string {
	f.t.Helper()
	out, _ := f.gdn(exitGood, "plan", "-v")
	return out
}

func TestDecliningTheEditOfASiteLeavesTheDraft(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.gdn(exitGood, "record", "add", rig.Zone, "draft", "TXT", "unpublished")
		before := f.savedPlan()
		lock := "set wiki.example.com --origin " + f.Origin("moved") + " --unset redirect-from " + passwordFlag(t)
		for _, command := range []string{"rm wiki.example.com", lock} {
			out := f.atTerminal(exitError, strings.NewReader("n\n"), strings.Fields("site "+command+" --now")...)
			wantText(t, out, "[y/N]", "nothing was published")
			if after := f.savedPlan(); after != before {
				t.Fatalf("after site %s, the plan is\n%s\nwant\n%s", command, after, before)
			}
		}
	})
}

func TestRefusedEditNeedsConsentAfterItsSamplesAreLost(t *testing.T) {
	for name, edit := range map[string]func(fleet){
		"site":   func(f fleet) { f.gdn(exitGood, "site", "rm", "wiki.example.com") },
		"record": func(f fleet) { f.gdn(exitGood, "record", "rm", rig.Zone, "v", "TXT") },
		"rule":   func(f fleet) { f.block(`http.path == "/"`) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startWiki(t)
				edit(f)
				// The console and Terraform apply without the checks of the command line.
				_, err := f.API.Apply(t.Context(), client.ApplyRequest{Safe: true})
				refusal := wantCode(t, err, "consent_required")

				f.loseSamples()
				if name == "rule" { // other requests to the host are no evidence against the effect
					f.crowd(5, "GET", wikiURL+"other-page")
				}
				f.gdn(exitGood, "record", "add", rig.Zone, "unrelated", "TXT", "1")
				_, err = f.API.Apply(t.Context(), client.ApplyRequest{Safe: true})
				wantCode(t, err, "consent_required")
				f.rejects([]string{"apply", "--safe"}, "--accept="+refusal.Effects[0].Accept)

				accept := []string{"apply"}
				for _, e := range refusal.Effects {
					accept = append(accept, "--accept="+e.Accept)
				}
				f.gdn(exitGood, accept...)
				wantText(t, f.savedPlan(), "No changes")
			})
		})
	}
}

func TestAnotherSiteIsPublishedWithoutARefusedEdit(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startWiki(t, database)
		f.succeeds("site rm wiki.example.com")
		accept := f.isRefused(applyWiki)
		f.RestartControl()
		f.loseSamples()
		f.matches("status", "the saved edit of wiki.example.com needs consent", "!goes live on the next apply")

		f.gdn(exitGood, "site", "add", "docs.example.com", "--origin", f.Origin("docs"), "--no-tls", "--now")
		if wiki, docs := f.crowd(1, "GET", wikiURL), f.crowd(1, "GET", "http://docs.example.com/"); wiki != "wiki" || docs != "docs" {
			t.Fatalf("the wiki responds with %q, and the docs with %q", wiki, docs)
		}

		f.succeeds(applyWiki + accept)
		if f.crowd(1, "GET", wikiURL) == "wiki" {
			t.Errorf("an apply with%s did not remove the wiki", accept)
		}
	})
}

func TestAnotherSiteIsPublishedWithoutARolledBackEdit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.gdn(exitGood, "site", "set", "wiki.example.com", "--origin", f.Origin("moved"))
		f.gdn(exitGood, "record", "set", rig.Zone, "v", "TXT", "2")
		f.gdn(exitGood, "apply", "--direct", "--accept-disruption", "--wait")
		f.gdn(exitGood, "rollback", "--accept-disruption", "--wait")

		f.gdn(exitGood, "site", "add", "docs.example.com", "--origin", f.Origin("docs"), "--no-tls", "--now")
		f.answers("v.example.com", dns.TypeTXT, "1")
		if wiki, docs := f.crowd(1, "GET", wikiURL), f.crowd(1, "GET", "http://docs.example.com/"); wiki != "wiki" || docs != "docs" {
			t.Fatalf("the wiki responds with %q, and the docs with %q", wiki, docs)
		}
		f.rejects([]string{"apply", "--safe"}, "rolled back")
	})
}

func TestCorrectedEditNeedsNoConsent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.block("true")
		f.gdn(exitError, "apply", "--safe")
		f.loseSamples()
		f.block(`http.path == "/unused"`)
		f.gdn(exitGood, "apply", "--safe")

		var repaired atomic.Bool
		origin := f.Serve("127.0.0.1:8099", func(w http.ResponseWriter, _ *http.Request) {
			if !repaired.Load() {
				w.WriteHeader(http.StatusInternalServerError)
			}
			_, _ = io.WriteString(w, "wiki")
		})
		f.crowd(5, "GET", wikiURL)
		f.succeeds(setWiki + "--origin " + origin)
		f.refusal(applyWiki)
		repaired.Store(true)
		elapse(2 * time.Minute) // nodes reuse a recent comparison
		f.gdn(exitGood, "apply", "--safe")
	})
}
