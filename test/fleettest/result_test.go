package fleettest_test

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
)

// resultOf returns the statements of a change by their code, as f's token reads them.
func (f fleet) resultOf(id string) map[string]client.Statement {
	f.t.Helper()
	api, err := client.New(f.URL, cmp.Or(f.token, f.Token), f.HTTP)
	f.Must(api, err)
	c, err := api.Change(f.t.Context(), id)
	f.Must(c, err)
	byCode := map[string]client.Statement{}
	for _, s := range c.Result {
		if s.Code == "" || s.Kind == "" || s.Subject == "" || s.Message == "" {
			f.t.Errorf("the statement %+v is incomplete", s)
		}
		byCode[s.Code] = s
	}
	return byCode
}

func (f fleet) wantStatements(id string, codes ...string) map[string]client.Statement {
	f.t.Helper()
	result := f.resultOf(id)
	for _, want := range codes {
		code, absent := strings.CutPrefix(want, "!")
		if _, has := result[code]; has == absent {
			f.t.Errorf("want %s in the result %+v", want, result)
		}
	}
	return result
}

func TestCommandPrintsEveryStatementOfItsResult(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := startBusyShop(t)
		s.visitFrom(customers, s.Nodes[0], "PUT", shopHome+"uploads/1")
		elapse(time.Minute)
		for _, who := range []fleet{s.fleet, s.deployer()} {
			out := who.succeeds(setShop + "--now --origin " + s.Origin("release"))
			id := s.lastChange().ID
			for _, said := range who.wantStatements(id, "live", "replayed", "tried", "keep_old_origin", "!writes") {
				wantText(t, out, said.String())
			}
			// A later reader has no plan, and still gets the same.
			checked := s.lineAfter("checked: ", out)
			wantText(t, who.succeeds("change wait "+id), "checked: "+checked)
		}
	})
}

func TestResultNamesAnUntestedEditWithoutADryRun(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		f.succeeds(setWiki + "--path /admn --respond no --status 410")
		applied, err := f.API.Apply(t.Context(), client.ApplyRequest{Safe: true, Queue: true})
		f.Must(applied, err)
		f.matches("change wait "+applied.Change.ID, "warning: .*matched none .*gdn check add example.com NAME URL --now")

		untested := f.wantStatements(applied.Change.ID, "untested")["untested"]
		if r := untested.Remedy; r == nil || r.Action != "edit_checks" || len(r.Commands) != 1 || strings.Contains(untested.Message, "gdn") {
			t.Errorf("got %+v with the remedy %+v", untested, r)
		}
		forViewer := f.colleague("vic", "viewer").resultOf(applied.Change.ID)["untested"].Remedy
		if forViewer == nil || forViewer.Ask != "an editor" || forViewer.Commands != nil {
			t.Errorf("a viewer's remedy is %+v", forViewer)
		}
	})
}

func TestResultNamesAnAbsentNodeOnlyToOperators(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startSite(t, 2)
		f.Disconnect("edge-2")
		elapse(time.Minute)
		f.matches("record add example.com note TXT 1 --now", "absent: edge-2")
		id := f.lastChange().ID
		wantText(t, f.wantStatements(id, "live", "nodes_absent")["nodes_absent"].Message, "edge-2")
		wantText(t, f.colleague("vic", "viewer").resultOf(id)["nodes_absent"].Message, "absent: one node")
	})
}

func TestResultHasOnlyTheProblemsOfItsHosts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startWiki(t)
		stopped := f.stoppableOrigin("blog")
		f.succeeds("site add blog.example.com --no-tls --now --origin " + stopped.url)
		added := f.lastChange().ID
		stopped.stop()
		f.visit("http://blog.example.com/", http.StatusBadGateway, f.Nodes[0])
		elapse(time.Minute)
		f.succeeds(setWiki + "--response-header X-Edit:1 --now")

		f.wantStatements(f.lastChange().ID, "other_sites", "!not_working")
		problem := f.wantStatements(added, "not_working")["not_working"].Problem
		if problem == nil || !slices.Contains(problem.Hosts, "blog.example.com") {
			t.Errorf("got the problem %+v", problem)
		}
	})
}

func TestEveryWayBackFromAMoveMentionsItsWrites(t *testing.T) {
	for _, command := range []string{"undo LAST", "rollback", "rollback --zone example.com"} {
		t.Run(command, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				f := startShop(t, 1, func(f fleet) string { return "--origin " + f.stoppableOrigin("shop").url })
				f.force(setShop + "--origin " + f.stoppableOrigin("shop").url) // no node counts after such a move
				if out := f.succeeds(command); strings.Count(out, uncountedWrites) != 1 {
					t.Errorf("want %q once in:\n%s", uncountedWrites, out)
				}
			})
		})
	}
}
