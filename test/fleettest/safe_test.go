package fleettest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// crowd sends a request from each of n addresses to every node, and returns the last body.
func (f fleet) crowd(n int, method, url string, headers ...string) (body string) {
	f.t.Helper()
	for i := range n {
		for _, node := range f.Nodes {
			body = f.visitFrom(i, node, method, url, headers...)
		}
	}
	return body
}

// visitFrom sends a request from the ith address of a crowd, and returns the body.
func (f fleet) visitFrom(i int, node *rig.Node, method, url string, headers ...string) string {
	f.t.Helper()
	visitor := &http.Client{Transport: network.Transport(f.Net.Host(fmt.Sprintf("127.9.%d.1", i)))}
	req, err := http.NewRequest(method, url, nil)
	f.Must(req, err)
	req.URL.Host, req.Close = node.HTTPAddr(), true
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := visitor.Do(req)
	f.Must(resp, err)
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

// startSite publishes www.example.com on default settings, and gives it visitors.
func startSite(t *testing.T, nodes int) fleet {
	f := startFleet(t, nodes)
	f.edit("1", f.Origin("page"))
	f.Publish()
	f.crowd(5, "GET", "http://www.example.com/")
	return f
}

func (f fleet) block(expressions ...string) {
	f.t.Helper()
	var rules []zone.Rule
	for _, e := range expressions {
		rules = append(rules, zone.Rule{Expression: e, Action: zone.ActionBlock})
	}
	err := rig.PutCustomRules(f.t.Context(), f.API, rig.Zone, rules)
	f.Must(nil, err)
}

func (f fleet) lastChange() client.Change {
	f.t.Helper()
	page, err := f.API.Changes(f.t.Context(), client.ChangeOptions{})
	f.Must(page, err)
	return page.Items[0]
}

func wantText(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("%q is missing from:\n%s", text, got)
		}
	}
}

var acceptFlag = regexp.MustCompile(`--accept=\S+`)

func TestPlainApplyReplays(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		signOut := zone.Rule{Expression: "true", Action: zone.ActionSetHeader, Parameters: zone.Parameters{Name: "Clear-Site-Data", Value: `"*"`}}
		_, _, err := f.API.PutRuleset(t.Context(), rig.Zone, "transform_response", client.Ruleset{Rules: []zone.Rule{signOut}}, client.WriteOptions{})
		f.Must(nil, err)
		f.rejects([]string{"apply"}, "! traffic", "restrictive Clear-Site-Data", "--safe --accept=")
		for _, scope := range []*client.Scope{nil, {Zones: []string{rig.Zone}}} {
			_, err := f.API.Apply(t.Context(), client.ApplyRequest{Scope: scope})
			if e := wantCode(t, err, "disruptive"); !e.Plan.Disruptive || len(e.Effects) != 1 || e.Effects[0].Accept == "" {
				t.Errorf("scope %v: got %+v", scope, e)
			}
		}
		_, notes := f.gdn(exitGood, "apply", "--accept-impact")
		wantText(t, notes, "--accept-impact overrides example.com")
		f.gdn(exitGood, "rollback", "--accept-disruption", "--wait")
		_, notes = f.gdn(exitGood, "apply", "--accept-disruption")
		wantText(t, notes, "--accept-disruption overrides the lines marked !, with 1 harmful effect")
	})
}

func TestSafeApplyNeedsConsentToEachEffect(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.block(`http.path == "/unused"`)
		began := time.Now()
		out, _ := f.gdn(exitGood, "apply", "--safe", "-v")
		if wantText(t, out, "published directly"); time.Since(began) > 2*time.Second {
			t.Errorf("a harmless rule took %s of virtual time", time.Since(began))
		}

		f.crowd(5, "GET", "http://www.example.com/retired")
		f.block(`http.path == "/retired"`)
		_, hint := f.gdn(exitError, "apply", "--safe")
		accept := acceptFlag.FindString(hint)
		f.answers("v.example.com", dns.TypeTXT, "1")
		f.Edit("www A 192.0.2.1 ; proxied")
		f.rejects([]string{"apply", accept}, "1 harmful effect that this apply does not accept", "v.example.com")
		_, err := f.API.Apply(t.Context(), client.ApplyRequest{Accept: &[]string{strings.TrimPrefix(accept, "--accept=")}})
		if e := wantCode(t, err, "consent_required"); len(e.Effects) != 1 || e.Effects[0].Name != "v.example.com" {
			t.Errorf("got %+v", e)
		}

		f.Edit("v TXT 1", "www A 192.0.2.1 ; proxied")
		f.gdn(exitGood, "apply", accept)
		if c := f.lastChange(); c.Reason != nil || c.Method != client.MethodDirect || len(c.Accept) != 1 {
			t.Errorf("got %+v", c)
		}
		f.gdn(2, "apply", "--accept=everything")
		f.block("true")
		f.rejects([]string{"apply", "--safe", "--direct"}, "picks its own method")
		f.rejects([]string{"apply", "--safe", "--accept-impact"}, "--accept=ID")
	})
}

func TestApplyAsksOnATerminal(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.block("true")
		terminal := func(ctx context.Context, stdin io.Reader, flags ...string) (exit int, output string) {
			var out strings.Builder
			exit = cli.Run(ctx, append([]string{"apply"}, flags...), cli.Env{
				Stdin: stdin, Stdout: &out, Stderr: &out, Transport: f.HTTP.Transport, StdoutIsTerminal: true,
				ReadSecret: func(context.Context) (string, error) { return "", io.EOF },
				Environ:    []string{"GUARDYN_API_URL=" + f.URL, "GUARDYN_TOKEN=" + f.Token},
			})
			return exit, out.String()
		}
		silent, keyboard := io.Pipe()
		defer keyboard.Close()
		interrupted, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if exit, out := terminal(interrupted, silent); exit != exitError || !strings.Contains(out, "[y/N]") {
			t.Errorf("an interrupted question: exit code %d:\n%s", exit, out)
		}
		for _, c := range []struct {
			answers   string
			questions int
			exit      int
		}{{"", 1, exitError}, {"n\n", 1, exitError}, {"Yes\n", 1, exitGood}} {
			if exit, out := terminal(t.Context(), strings.NewReader(c.answers)); exit != c.exit || strings.Count(out, "[y/N]") != c.questions {
				t.Errorf("answers %q: exit code %d:\n%s", c.answers, exit, out)
			}
		}
		for flag, wantSafe := range map[string]bool{"--message=plain": true, "--safe=false": false, "--direct": false, "--accept-disruption": false} {
			f.gdn(exitGood, "record", "add", rig.Zone, "n", "TXT", "with"+flag)
			exit, out := terminal(t.Context(), strings.NewReader(""), flag, "-v")
			if exit != exitGood || strings.Contains(out, "published directly") != wantSafe {
				t.Errorf("%s: exit code %d:\n%s", flag, exit, out)
			}
		}
	})
}

func TestTenantSeesAndAcceptsOnlyItsOwnEffects(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		f := startFleet(t, 1, database)
		pipelines, ctx := f.pipelines(2), t.Context()
		p, neighbour := pipelines[0], pipelines[1]
		neighbour.publish(changeSet(op("set", "private", "ALIAS", "www.t0.example.")))
		f.answers("www.t0.example", dns.TypeA, "192.0.2.1")
		f.answers("private.t1.example", dns.TypeA, "192.0.2.1")

		removal := changeSet(op("delete", "www", "A"))
		var refused, harmless *client.Change
		f.together(func() { refused, harmless = p.send(removal), neighbour.send(addText("text")) })
		neighbour.await(harmless, client.ChangeServed)
		why := p.await(refused, client.ChangeFailed).Reason
		removal.DryRun = true
		dry, err := p.ChangeZone(ctx, p.zone, removal)
		f.Must(dry, err)
		if text := fmt.Sprintf("%+v %+v", why, dry.Plan.Impact); len(why.Effects) == 0 || strings.Contains(text, "t1.example") || strings.Contains(text, "edge-") {
			t.Errorf("the tenant sees %s", text)
		}
		f.Must(f.API.CreateUser(ctx, client.NewUser{Email: "viewer@t0.example"}))
		f.Must(nil, f.API.SetMembership(ctx, "viewer@t0.example", client.Membership{Workspace: p.zone, Role: "viewer"}))
		token, err := f.API.CreateToken(ctx, client.NewToken{Name: "viewer", User: "viewer@t0.example", Workspace: p.zone})
		f.Must(token, err)
		viewer, err := client.New(f.URL, token.Secret, f.HTTP)
		f.Must(viewer, err)
		if c, err := viewer.Change(ctx, refused.ID); err != nil || c.Reason.Code != "consent_required" || c.Reason.Effects != nil {
			t.Errorf("a viewer sees %+v, %v", c, err)
		}

		removal.DryRun = false
		for _, e := range why.Effects {
			removal.Accept = append(removal.Accept, e.Accept)
		}
		p.publish(removal)
	})
}

// flakyOrigin serves the page of withSites until failing is set.
func (f fleet) flakyOrigin() (address string, failing *atomic.Bool) {
	failing = new(atomic.Bool)
	return f.Serve(":0", func(w http.ResponseWriter, _ *http.Request) {
		if failing.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "page")
	}), failing
}

func safely(set client.ChangeSet) client.ChangeSet {
	set.AcceptDisruption = false
	return set
}

func TestSafeChangesGetTheirOwnMethod(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 3)
		pipelines := f.pipelines(2)
		f.withSites(pipelines[0])
		f.reports(map[string]any{"cohort": true, "stale": false})
		var move, text *client.Change
		f.together(func() {
			move, text = pipelines[0].send(safely(site(f.Origin("page")))), pipelines[1].send(addText("text"))
		})
		move, text = pipelines[0].await(move, client.ChangeServed), pipelines[1].await(text, client.ChangeServed)
		ro := f.Rollout(move.Rollout)
		if text.Method != client.MethodDirect || text.Version > move.Version || move.Method != client.MethodTrial ||
			ro.Stages == "" || ro.Evidence.Bake == nil || ro.Evidence.Impact.Nodes != 3 {
			t.Errorf("got %+v and %+v with %+v", text, move, ro)
		}

		f.gdn(exitGood, "cluster", "set", "rollout=coordinated")
		if c := pipelines[1].publish(addText("more")); c.Method != client.MethodCoordinated {
			t.Errorf("the cluster's method is not the minimum: %+v", c)
		}
	})
}

func TestRollbackAfterSafeTrialsUndoesOneVersion(t *testing.T) {
	for _, setting := range []string{"bake=0", "bake=30m"} {
		t.Run(setting, func(t *testing.T) { rollBackAfterSafeTrials(t, setting) })
	}
}

func rollBackAfterSafeTrials(t *testing.T, setting string) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.succeeds("cluster set " + setting)
		f.reports(map[string]any{"cohort": true, "stale": false})
		for _, text := range []string{"2", "3"} {
			f.edit(text, f.Origin("page"))
			f.gdn(exitGood, "apply", "--safe")
		}
		f.gdn(exitGood, "rollback", "--accept-disruption", "--wait")
		f.serves("2", "page")
	})
}

func TestFleetWithoutCohortIsWatched(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 0)
		f.rollsBackOnHarm()
		f.AddNode(client.NewNode{Name: "edge-1"})
		f.AddNode(client.NewNode{Name: "edge-2"})
		f.edit("1", f.Origin("page"))
		f.Publish()
		f.crowd(20, "GET", "http://www.example.com/")
		origin, failing := f.flakyOrigin()
		f.edit("1", origin)
		out, _ := f.gdn(exitGood, "apply", "--safe", "-v")
		wantText(t, out, "harm rolls it back")
		move := f.lastChange()
		f.gdn(exitGood, "record", "add", rig.Zone, "later", "TXT", "kept", "--publish", "--wait")

		failing.Store(true)
		for seconds := 0; !move.Undone; seconds += 3 {
			if seconds > 90 {
				t.Fatal("the bake did not roll back")
			}
			f.crowd(10, "GET", "http://www.example.com/")
			elapse(3 * time.Second)
			c, err := f.API.Change(t.Context(), move.ID)
			f.Must(c, err)
			move = *c
		}
		f.serves("1", "page")
		f.answers("later.example.com", dns.TypeTXT, "kept")
		failing.Store(false)
		elapse(time.Minute)
		f.rejects([]string{"apply", "--safe"}, "rolled back", "gdn apply --safe --accept=")
		f.gdn(exitGood, "apply", "--safe", "--accept-rolled-back")
	})
}

func TestApplyContinuesWithoutReplay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 1)
		f.Disconnect("edge-1")
		for i, limit := range []time.Duration{10 * time.Second, time.Second} { // only the first replay waits for the node
			f.gdn(exitGood, "record", "add", rig.Zone, "n", "TXT", fmt.Sprint(i))
			began := time.Now()
			out, _ := f.gdn(exitGood, "apply")
			if wantText(t, out, "no node can replay this change", "applied"); time.Since(began) > limit {
				t.Errorf("apply %d took %s of virtual time", i, time.Since(began))
			}
		}
	})
}

func TestEmergencyRollbackDoesNotWaitForReplay(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		pipelines := f.pipelines(2)
		pipelines[0].publish(addText("undone"))
		f.Disconnect("edge-2")
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			if c := pipelines[1].send(addText("waits")); c.State != client.ChangePublished {
				t.Errorf("the interrupted change is %+v", c)
			}
		})
		elapse(time.Second)
		began := time.Now()
		f.gdn(exitGood, "rollback", "--emergency", "--zone", pipelines[0].zone)
		if time.Since(began) > time.Second {
			t.Errorf("the rollback took %s of virtual time", time.Since(began))
		}
	})
}
