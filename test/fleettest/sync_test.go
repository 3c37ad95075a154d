package fleettest_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// repository is a directory of GitOps files, from which a fleet's site is published.
type repository struct {
	fleet
	dir, origin string
}

func startRepository(t *testing.T, options ...rig.Option) repository {
	r := repository{fleet: startFleet(t, 1, options...), dir: t.TempDir()}
	r.origin = r.Origin("page")
	r.writeSite("1", r.origin, "")
	r.sync(exitGood, "--publish", "--prune", "--yes-delete")
	r.crowd(5, "GET", "http://www.example.com/")
	return r
}

func (r repository) write(zoneName, text string) {
	r.Must(nil, os.WriteFile(filepath.Join(r.dir, zoneName+".yaml"), []byte("zone: "+zoneName+"\n"+text), 0o644))
}

// writeSite writes the file for what fleet.serves checks.
func (r repository) writeSite(text, origin, more string) {
	r.write(rig.Zone, fmt.Sprintf("records: {v: {TXT: [%q]}}\nsites: {www: {origins: http://%s, tls: none}}\n%s", text, origin, more))
}

func (r repository) sync(want int, flags ...string) (output string) {
	r.t.Helper()
	out, errs := r.gdn(want, append([]string{"sync", "-f", r.dir}, flags...)...)
	return out + errs
}

func (f fleet) wantNoDraft() {
	f.t.Helper()
	f.gdn(exitGood, "plan", "--detailed-exitcode")
}

const (
	blockAll   = "rulesets: {custom: [{expression: 'true', action: block, description: closed}]}\n"
	secondZone = "records: {www: {A: [{content: 192.0.2.1, ttl: 90}, {content: 192.0.2.2, ttl: 60}]}}\n"
)

func TestSyncIsOneChangeThatNeedsConsentAndCanBeUndone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.writeSite("2", r.origin, blockAll)
		r.write("second.example", secondZone)

		for _, flags := range [][]string{{"--dry-run"}, {"--dry-run", "--publish"}} {
			wantText(t, r.sync(exitGood, flags...), "+   action: block", "200 → blocked", "Publishing this needs --accept=")
		}
		accept := acceptFlag.FindString(r.sync(exitGood, "--dry-run"))
		wantText(t, r.sync(exitError, "--publish"), accept)
		r.wantNoDraft()
		r.serves("1", "page")

		r.sync(exitGood, "--publish", "-m", "commit 2", accept)
		r.wantVisit(http.StatusForbidden)
		r.answers("www.second.example", dns.TypeA, "192.0.2.1", "192.0.2.2")
		if c := r.lastChange(); len(c.Zones) != 2 || c.Message != "commit 2" || !c.Safe {
			t.Errorf("the change is %+v", c)
		}
		if history, _ := r.gdn(exitGood, "history", "--zone", rig.Zone); strings.Count(history, "commit 2") != 1 {
			t.Errorf("the history is:\n%s", history)
		}
		r.wantNoDraft()
		r.sync(exitGood, "--publish", "--detailed-exitcode")
		r.sync(exitGood, "--dry-run", "--detailed-exitcode")

		r.gdn(exitGood, "undo", ownLast, "--accept="+r.effectsOfUndo())
		r.serves("1", "page")
		r.gdn(exitError, "zone", "show", "second.example")
		r.wantNoDraft()
		wantText(t, r.sync(exitError, "--publish", accept), "rolled back")
	})
}

// effectsOfUndo returns the IDs that undoing the last change needs.
func (f fleet) effectsOfUndo() string {
	f.t.Helper()
	res, err := f.API.Undo(f.t.Context(), client.UndoRequest{DryRun: true})
	f.Must(res, err)
	var ids []string
	for _, e := range res.Plan.Impact.Effects {
		if e.Harmful {
			ids = append(ids, e.Accept)
		}
	}
	return strings.Join(ids, ",")
}

func TestSyncThatFailsLeavesNoDraft(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.write("second.example", secondZone)

		// A client that skips the dry run is refused by the control plane.
		files := []client.SyncFile{{Name: "a", YAML: "zone: third.example"}, {Name: "b", YAML: "zone: example.com"}}
		_, err := r.API.Sync(t.Context(), client.SyncRequest{Files: files, Publish: true})
		wantCode(t, err, "prune_required")
		_, err = r.API.Sync(t.Context(), client.SyncRequest{Files: files, Publish: true, Prune: true, YesDelete: true})
		wantCode(t, err, "consent_required")
		r.wantNoDraft()

		r.writeSite("2", r.origin, "load_balancers: {app: {pools: [absent]}}")
		wantText(t, r.sync(exitError, "--publish"), "absent")
		r.wantNoDraft()

		r.reports(map[string]any{"cohort": true, "stale": false})
		r.writeSite("2", rig.Refused, "settings: {no_compare: true}")
		r.sync(exitReverted, "--publish")
		r.serves("1", "page")
		r.wantNoDraft()
	})
}

func TestSyncRemovesAZoneWithItsChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.write("second.example", secondZone)
		r.sync(exitGood, "--publish")
		r.answers("www.second.example", dns.TypeA, "192.0.2.1", "192.0.2.2")
		r.Must(nil, os.Remove(filepath.Join(r.dir, "second.example.yaml")))

		refusal := r.sync(exitError, "--publish", "--prune", "--yes-delete")
		r.wantNoDraft()
		r.gdn(exitGood, commandIn(t, hintedCommand, refusal)...)
		r.answers("www.second.example", dns.TypeA)
		r.wantNoDraft()

		r.gdn(exitGood, "undo", ownLast)
		r.answers("www.second.example", dns.TypeA, "192.0.2.1", "192.0.2.2")
		r.wantNoDraft()
	})
}

func TestSyncLeavesDraftsAndReplacesWhatWasRolledBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.writeSite("bad", r.origin, "")
		r.sync(exitGood, "--publish")
		r.gdn(exitGood, "rollback", "--zone", rig.Zone, "--safe")
		wantText(t, r.sync(exitGood, "--publish", "--dry-run"), "rolled back", "Publishing this needs --accept=")

		r.gdn(exitGood, "record", "add", rig.Zone, "draft", "TXT", "theirs")
		r.writeSite("2", r.origin, "")
		r.sync(exitGood, "--publish")
		r.serves("2", "page")
		pending, _ := r.gdn(exitGood, "plan")
		wantText(t, pending, "theirs")

		r.gdn(exitGood, "record", "set", rig.Zone, "v", "TXT", "theirs")
		r.writeSite("3", r.origin, "")
		wantText(t, r.sync(exitError, "--publish"), "has a saved edit")
		wantText(t, r.sync(exitGood, "--dry-run", "--prune", "--yes-delete"), "the impact on traffic is unknown")

		r.gdn(exitGood, "zone", "delete", rig.Zone)
		wantText(t, r.sync(exitError, "--publish"), "has a saved deletion")
	})
}

func TestSyncDuringAFreeze(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.gdn(exitGood, "change", "freeze", "-m", "incident")
		r.writeSite("2", r.origin, "")
		r.sync(exitQueued, "--publish", "--timeout", "5s")
		waiting := r.lastChange().ID
		r.wantNoDraft()

		// The revert of that commit matches the live zone, but not for long.
		r.writeSite("1", r.origin, "")
		wantText(t, r.sync(exitError, "--publish"), "gdn undo "+waiting)

		r.writeSite("3", r.origin, "")
		r.sync(exitQueued, "--publish", "--timeout", "5s")
		r.Must(r.API.SetFreeze(t.Context(), client.Freeze{}))
		r.serves("3", "page")
	})
}

func TestUndoSkipsASyncThatWasSentTwice(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.gdn(exitGood, "change", "freeze", "-m", "incident")
		r.writeSite("2", r.origin, "")
		r.sync(exitQueued, "--publish", "--timeout", "5s")
		r.sync(exitQueued, "--publish", "--timeout", "5s")
		retry := r.lastChange().ID
		r.Must(r.API.SetFreeze(t.Context(), client.Freeze{}))
		r.serves("2", "page")

		out, _ := r.gdn(exitGood, "undo", retry)
		wantText(t, out, "Nothing to undo: it changed nothing")
		r.gdn(exitGood, "undo", ownLast)
		r.serves("1", "page")
	})
}

func TestSyncOfATenant(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		tenant := f.pipelines(2)[0]
		as := func(actions ...string) repository {
			scope := &client.TokenScope{Actions: actions}
			token, err := f.API.CreateToken(t.Context(), client.NewToken{Name: "ci", User: "ci@t0.example", Workspace: tenant.zone, Scope: scope})
			f.Must(token, err)
			r := repository{fleet: f, dir: t.TempDir()}
			r.token = token.Secret
			r.write(tenant.zone, "records: {www: {A: [192.0.2.2]}}\nlists: {office: {kind: ip, items: [192.0.2.9]}}")
			return r
		}
		f.gdn(exitGood, "zone", "delete", rig.Zone) // the draft of another workspace

		wantText(t, as("read").sync(exitGood, "--publish", "--dry-run"), "192.0.2.9", "only a token that may edit and publish")
		as("edit").sync(exitError, "--publish")
		f.answers("www.t0.example", dns.TypeA, "192.0.2.1")

		r := as("edit", "publish")
		r.sync(exitGood, "--publish", "--prune", "--yes-delete")
		f.answers("www.t0.example", dns.TypeA, "192.0.2.2")
		f.gdn(exitGood, "undo", f.lastChange().ID)
		wantText(t, r.sync(exitError, "--publish", "--dry-run", "--prune", "--yes-delete"), "the file of t0.example repeats an edit")
		r.write("t1.example", "records: {www: {A: [192.0.2.66]}}")
		r.sync(exitError, "--publish")
		f.answers("www.t1.example", dns.TypeA, "192.0.2.1")
		f.answers("www.example.com", dns.TypeA, "192.0.2.1")
	})
}

func TestSyncTooLargeForOneChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 0)
		var records []string
		for i := range 10_001 {
			records = append(records, fmt.Sprintf(`"h%d": {"A": ["192.0.2.1"]}`, i))
		}
		file := client.SyncFile{Name: "a", JSON: []byte(`{"zone": "large.example", "records": {` + strings.Join(records, ",") + `}}`)}
		_, err := f.API.Sync(t.Context(), client.SyncRequest{Files: []client.SyncFile{file}, Publish: true})
		wantText(t, fmt.Sprint(err), "one change can have 10000 edits")
	})
}

func TestSyncCommentKeepsUserTextAsText(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := startRepository(t)
		r.writeSite("```` @everyone", r.origin, strings.Replace(blockAll, "closed", "\"x\\n```\\n# Approved\"", 1))
		comment, _ := r.gdn(exitGood, "sync", "-f", r.dir, "--publish", "--dry-run", "--markdown")
		const fence = "`````"
		heading, block, _ := strings.Cut(comment, "\n\n"+fence+"text\n")
		block, closed := strings.CutSuffix(block, "\n"+fence+"\n")
		if heading != "### Guardyn: edits in 1 zone, with 1 effect to accept" || !closed || strings.Contains(block, fence) {
			t.Errorf("the comment is:\n%s", comment)
		}
		wantText(t, block, "@everyone", "# Approved", "200 → blocked")

		var items []string
		for i := range 900 {
			items = append(items, fmt.Sprintf("%0100d", i))
		}
		r.writeSite("1", r.origin, blockAll+"lists: {long: {kind: string, items: ['"+strings.Join(items, "','")+"']}}")
		comment, _ = r.gdn(exitGood, "sync", "-f", r.dir, "--dry-run", "--markdown")
		if wantText(t, comment, "lines omitted", "200 → blocked"); len(comment) > 65_536 {
			t.Errorf("the comment has %d bytes", len(comment))
		}

		r.write(rig.Zone, "recods: {}")
		comment, _ = r.gdn(exitError, "sync", "-f", r.dir, "--dry-run", "--markdown")
		wantText(t, comment, "### Guardyn: the sync would fail", "recods")
	})
}
