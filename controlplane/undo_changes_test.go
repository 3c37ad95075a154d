package controlplane_test

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/undo"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

// undoing is a simulation's platform without its reference, on either database.
type undoing struct {
	*simulation
	a, b tenant
}

// The items of the first tenant, and that of the second.
var www, home, otherWWW = modelItems[0], modelItems[1], modelItems[2]

func undoTest(t *testing.T, test func(u undoing)) {
	t.Parallel()
	databases(t, func(t *testing.T, w *world) {
		s := simulationOf(t, w)
		test(undoing{s, s.tenants[modelZones[0]], s.tenants[modelZones[1]]})
	})
}

// send runs operations on the first tenant's zone, unless the author is the second's pipeline.
func (u undoing) send(by model.Principal, o publish.ChangeOptions, ops ...change.OpText) (*publish.ChangeView, error) {
	name := modelZones[0]
	if by.TokenID == u.b.pipeline.TokenID {
		name = modelZones[1]
	}
	res, err := u.plane.Publish().Changes.Submit(u.t.Context(), by, name, publish.ChangeSet{ChangeOptions: o, Ops: ops})
	return res.Change, err
}

func (u undoing) put(by model.Principal, i item, value string) *publish.ChangeView {
	u.t.Helper()
	return got(u.send(by, publish.ChangeOptions{}, operation(i, value)...))(u.t)
}

func (u undoing) save(i item, value string) {
	set := publish.ChangeSet{Ops: operation(i, value), SaveOnly: true}
	got(u.plane.Publish().Changes.Submit(u.t.Context(), u.tenants[i.zone].person, i.zone, set))(u.t)
}

func (u undoing) applyAll() uint64 {
	u.t.Helper()
	return u.apply(u.t, publish.ApplyRequest{AcceptDisruption: true}).Version
}

func (u undoing) undo(by model.Principal, id string, want undo.Action) undo.Result {
	u.t.Helper()
	if id == "" { // a client shows the caller's last change, and then names it
		id = got(u.plane.Undo().Undo(u.t.Context(), by, undo.Request{DryRun: true}))(u.t).Target.ID
	}
	res := got(u.plane.Undo().Undo(u.t.Context(), by, undo.Request{Change: id}))(u.t)
	if res.Action != want {
		u.t.Fatalf("undoing %q did %s (%s), want %s", id, res.Action, res.Detail, want)
	}
	u.confirmTrial()
	return res
}

func (u undoing) state(id string) publish.ChangeView {
	return got(u.plane.Publish().Changes.Await(u.t.Context(), u.operator, id, "", 0, nil))(u.t)
}

func (u undoing) freeze(on bool) {
	got(u.plane.Publish().Changes.SetFreeze(u.t.Context(), u.operator, on, ""))(u.t)
}

func (u undoing) wantLive(want content) {
	u.t.Helper()
	if live := contentOf(slices.Collect(u.opens(u.t, trust(u.t, u.key)).Snapshot().Zones())); !maps.Equal(live, want) {
		u.t.Fatalf("live is %v, want %v", live, want)
	}
}

// wantBoth checks the live and the saved content.
func (u undoing) wantBoth(want content) {
	u.t.Helper()
	u.wantLive(want)
	if saved := u.savedContent(); !maps.Equal(saved, want) {
		u.t.Fatalf("saved is %v, want %v", saved, want)
	}
}

func reasonIn(t *testing.T, err error, code string) *change.Reason {
	t.Helper()
	why, ok := errors.AsType[*change.Reason](err)
	if !ok || why.Code != code {
		t.Fatalf("got %v, want %s", err, code)
	}
	return why
}

func TestUndoTakesTheCallersLastChange(t *testing.T) {
	undoTest(t, func(u undoing) {
		ctx := u.t.Context()
		_, err := u.plane.Undo().Undo(ctx, u.a.pipeline, undo.Request{})
		reasonIn(u.t, err, change.CodeTarget)

		u.save(www, "mistake")
		u.applyAll()
		u.put(u.a.pipeline, home, "pipeline")
		other := u.put(u.b.pipeline, otherWWW, "other")
		// Neither a refused change nor one that alters nothing counts.
		unmet := operation(www, "x")[0]
		unmet.IfExists = new(false)
		_, err = u.send(u.operator, publish.ChangeOptions{}, unmet)
		reasonIn(u.t, err, change.CodePrecondition)
		u.put(u.operator, www, "mistake")

		u.undo(u.operator, "", undo.Revert)
		u.wantBoth(content{home: "pipeline", otherWWW: "other"})
		u.undo(u.operator, "", undo.Revert)
		u.wantBoth(content{www: "mistake", home: "pipeline", otherWWW: "other"})
		// The redo has not marked the deletion as rolled back.
		u.put(u.a.pipeline, www, "")

		// A retry does not undo the undo.
		retried := undo.Request{Change: other.ID, IdempotencyKey: "key"}
		got(u.plane.Undo().Undo(ctx, u.b.pipeline, retried))(u.t)
		if res := got(u.plane.Undo().Undo(ctx, u.b.pipeline, retried))(u.t); !res.Replayed {
			u.t.Errorf("the retry did %+v", res)
		}
		u.wantBoth(content{home: "pipeline"})
	})
}

func TestUndoOfALiveChangeNeedsItsID(t *testing.T) {
	undoTest(t, func(u undoing) {
		good := u.put(u.operator, www, "good")
		u.pause()
		u.save(home, "a colleague's")
		u.put(u.a.pipeline, item{www.zone, "other"}, "pipeline")
		got(u.plane.Undo().Undo(u.t.Context(), u.operator, undo.Request{DryRun: true}))(u.t)

		u.world.record(u.t, u.operator, "example.com", "refused", "TXT", "mine")
		_, err := u.plane.Undo().Undo(u.t.Context(), u.operator, undo.Request{})
		if why := reasonIn(u.t, err, change.CodeTarget); !strings.Contains(why.Message, "gdn undo "+shortid.Of(good.ID)) {
			u.t.Errorf("the refusal: %v", why)
		}
		u.undo(u.operator, good.ID, undo.Revert)
	})
}

func TestUndoStopsAtALastChangeThatIsNotLive(t *testing.T) {
	undoTest(t, func(u undoing) {
		u.put(u.a.pipeline, www, "good")
		u.freeze(true)
		waiting := u.put(u.a.pipeline, www, "bad")
		u.undo(u.a.pipeline, "", undo.Cancel)
		if res := u.undo(u.a.pipeline, "", undo.Nothing); res.Target.ID != waiting.ID {
			u.t.Errorf("the second undo chose %+v", res.Target)
		}
		u.wantBoth(content{www: "good"})
	})
}

func TestUndoNeedsTheRightToTheChange(t *testing.T) {
	undoTest(t, func(u undoing) {
		ctx := u.t.Context()
		c := u.put(u.a.pipeline, www, "a")
		for id, want := range map[string]error{c.ID: model.ErrNotFound, fmt.Sprint("v", c.Version): model.ErrForbidden} {
			_, err := u.plane.Undo().Undo(ctx, u.b.pipeline, undo.Request{Change: id})
			wantError(u.t, "another tenant's "+id, err, want)
		}
		_, err := u.plane.Undo().Undo(ctx, u.editor, undo.Request{Change: c.ID})
		wantError(u.t, "an editor who may not publish", err, model.ErrForbidden)
		for _, id := range []string{"v999", "v1-v3", "nonsense"} {
			_, err = u.plane.Undo().Undo(ctx, u.operator, undo.Request{Change: id})
			wantError(u.t, id, err, model.ErrNotFound)
		}
		// A tenant cannot bring back what an operator has undone.
		operators := u.undo(u.operator, c.ID, undo.Revert).Change
		_, err = u.plane.Undo().Undo(ctx, u.a.pipeline, undo.Request{Change: operators.ID})
		reasonIn(u.t, err, change.CodeRolledBack)
	})
}

func TestUndoEndsATrialAndKeepsItsOtherChanges(t *testing.T) {
	undoTest(t, func(u undoing) {
		u.trials = true
		u.configure()
		u.freeze(true)
		own, other := u.put(u.a.pipeline, www, "bad"), u.put(u.b.pipeline, otherWWW, "good")
		u.freeze(false)
		u.awaitChange(u.t, own.ID, change.OnTrial)
		u.commit(u.openRollout().Ref)
		if res := got(u.plane.Undo().Undo(u.t.Context(), u.a.pipeline, undo.Request{}))(u.t); res.Action != undo.EndTrial {
			u.t.Fatalf("the undo did %s", res.Action)
		}
		u.awaitChange(u.t, own.ID, change.Reverted)
		u.awaitChange(u.t, other.ID, change.OnTrial)
		u.confirmTrial()
		u.wantBoth(content{otherWWW: "good"})

		// Ending one's own trial is no veto.
		u.put(u.a.pipeline, www, "bad")
		u.confirmTrial()

		u.save(home, "all zones")
		u.applyAll()
		if res := u.undo(u.operator, "", undo.EndTrial); !strings.Contains(res.Detail, "still saved") {
			u.t.Errorf("the undo says %q", res.Detail)
		}
		u.undo(u.operator, "", undo.Nothing)
		u.wantLive(content{www: "bad", otherWWW: "good"})
	})
}

func TestAdminEndsAPipelinesTrialButNotAnOperators(t *testing.T) {
	undoTest(t, func(u undoing) {
		ctx := u.t.Context()
		u.trials = true
		u.configure()
		u.undo(u.stranger, u.put(u.b.pipeline, otherWWW, "pipeline").ID, undo.EndTrial)

		u.save(otherWWW, "operator")
		_, c, err := u.plane.Publish().Applier.Submit(ctx, u.operator, publish.ApplyRequest{Safe: true})
		u.ok(err)
		_, err = u.plane.Undo().Undo(ctx, u.stranger, undo.Request{Change: c.ID, DryRun: true})
		wantError(u.t, "an admin's undo", err, model.ErrForbidden)
	})
}

func TestUndoOfAddingAndRemovingAZone(t *testing.T) {
	undoTest(t, func(u undoing) {
		ctx := u.t.Context()
		wantZone := func(live, saved bool) {
			u.t.Helper()
			_, err := u.svc.Edit().Zones.Zone(ctx, u.editor, "new.example")
			if zones := u.liveRow(u.t).Zones; (zones == 4) != live || (err == nil) != saved {
				u.t.Fatalf("%d zones are live, and reading the saved one gives %v", zones, err)
			}
		}
		u.zone(u.t, u.editor, "new.example")
		u.world.record(u.t, u.editor, "new.example", "www", "TXT", "new")
		u.setRules(u.t, u.editor, "new.example", rule("/admin"))
		u.applyAll()
		u.undo(u.operator, "", undo.Revert)
		wantZone(false, false)
		if plan := got(u.plane.Undo().Undo(ctx, u.operator, undo.Request{DryRun: true}))(u.t).Plan; len(plan.Zones) != 1 {
			u.t.Fatalf("the plan of the redo: %+v", plan)
		}
		wantZone(false, false)
		u.undo(u.operator, "", undo.Revert)
		wantZone(true, true)
		u.wantState(u.t, u.viewer, "new.example", model.ZoneLive)

		// A saved zone with a draft stays.
		u.world.record(u.t, u.editor, "new.example", "draft", "TXT", "mine")
		u.undo(u.operator, "", undo.Revert)
		wantZone(false, true)

		added := u.applyAll()
		u.world.record(u.t, u.editor, "new.example", "later", "TXT", "theirs")
		u.applyAll()
		_, err := u.plane.Undo().Undo(ctx, u.operator, undo.Request{Change: fmt.Sprint("v", added)})
		if why := reasonIn(u.t, err, change.CodeConflict); !strings.Contains(why.Message, "would remove zone new.example") {
			u.t.Errorf("the conflict: %v", why)
		}
		u.ok(u.svc.Edit().Zones.DeleteZone(ctx, u.editor, "new.example"))
		u.apply(u.t, publish.ApplyRequest{AcceptDisruption: true, Scope: only("new.example")})
		u.undo(u.operator, "", undo.Revert)
		wantZone(true, true)
		u.wantState(u.t, u.viewer, "new.example", model.ZoneLive)
	})
}

func TestUndoOfARollback(t *testing.T) {
	for name, scope := range map[string]*build.Scope{"all zones": nil, "one zone": only(modelZones[0])} {
		t.Run(name, func(t *testing.T) {
			undoTest(t, func(u undoing) {
				c := u.put(u.a.pipeline, www, "wanted")
				u.rollback(u.t, publish.RollbackRequest{Version: c.Version - 1, Scope: scope})
				if !u.state(c.ID).Undone {
					u.t.Error("the change is not shown as undone")
				}
				u.put(u.b.pipeline, otherWWW, "later")
				u.undo(u.operator, "", undo.Revert)
				u.wantBoth(content{www: "wanted", otherWWW: "later"})
				if u.state(c.ID).Undone {
					u.t.Error("the change is shown as undone after it has returned")
				}
			})
		})
	}
}

func TestConflictOfAnUndoNamesCommandsThatWork(t *testing.T) {
	undoTest(t, func(u undoing) {
		ctx := u.t.Context()
		mail := item{www.zone, "mail"}
		first := got(u.send(u.a.pipeline, publish.ChangeOptions{}, slices.Concat(operation(www, "first"), operation(mail, "first"))...))(u.t)
		u.put(u.a.pipeline, mail, "second")
		u.put(u.a.pipeline, www, "second")
		u.undo(u.a.pipeline, u.put(u.a.pipeline, www, "dropped").ID, undo.Revert)
		_, err := u.plane.Undo().Undo(ctx, u.operator, undo.Request{Change: first.ID, DryRun: true})
		if why := reasonIn(u.t, err, change.CodeConflict); !strings.Contains(why.Message, u.a.pipeline.Email+" (token ") {
			u.t.Errorf("the conflict does not name the pipeline: %v", why)
		}
		u.save(www, "third")
		third := u.applyAll()
		u.put(u.a.pipeline, home, "unrelated")

		_, err = u.plane.Undo().Undo(ctx, u.a.pipeline, undo.Request{Change: first.ID})
		if why := reasonIn(u.t, err, change.CodeConflict); !strings.Contains(why.Message, "ask an operator") || strings.Contains(why.Message, u.operator.Email) {
			u.t.Errorf("a tenant is told: %v", why)
		}
		_, err = u.plane.Undo().Undo(ctx, u.operator, undo.Request{Change: first.ID, DryRun: true})
		why := reasonIn(u.t, err, change.CodeConflict)
		commands := regexp.MustCompile(`gdn undo ([\w-]+)`).FindAllStringSubmatch(why.Message, -1)
		if len(commands) != 4 || commands[0][1] != fmt.Sprint("v", third) {
			u.t.Fatalf("the conflict: %v", why)
		}
		for _, command := range commands {
			u.undo(u.operator, command[1], undo.Revert)
		}
		u.wantBoth(content{home: "unrelated"})
	})
}

func TestWhatIsLeftOfAChangeCanBeUndone(t *testing.T) {
	undoTest(t, func(u undoing) {
		u.save(www, "a")
		u.save(otherWWW, "b")
		r := publish.ApplyRequest{Scope: only(modelZones...)}
		_, c, err := u.plane.Publish().Applier.Submit(u.t.Context(), u.operator, r)
		u.ok(err)
		u.rollback(u.t, publish.RollbackRequest{Scope: only(modelZones[0])})
		if v := u.state(c.ID); v.Undone || v.Reason == nil || v.Reason.Code != change.CodePartlyUndone {
			u.t.Errorf("the change is undone %t, with the reason %v", v.Undone, v.Reason)
		}
		u.undo(u.operator, c.ID, undo.Revert)
		u.wantLive(content{})
		u.undo(u.operator, "", undo.Revert)
		u.wantLive(content{otherWWW: "b"})
	})
}

func TestRepetitionIsAnEffect(t *testing.T) {
	undoTest(t, func(u undoing) {
		both := slices.Concat(operation(www, "bad"), operation(home, "bad"))
		got(u.send(u.a.pipeline, publish.ChangeOptions{}, both...))(u.t)
		u.rollback(u.t, publish.RollbackRequest{Scope: only(www.zone)})

		_, err := u.send(u.operator, publish.ChangeOptions{}, both[0])
		effects := reasonIn(u.t, err, change.CodeRolledBack).Effects
		if len(effects) != 1 {
			u.t.Fatalf("the effects: %+v", effects)
		}
		accepted := publish.ChangeOptions{Accept: []string{effects[0].Accept}}
		_, err = u.send(u.a.pipeline, accepted, both[0])
		if why := reasonIn(u.t, err, change.CodeRolledBack); why.Effects != nil {
			u.t.Errorf("a token that may not republish is offered %+v", why.Effects)
		}
		got(u.send(u.operator, accepted, both[0]))(u.t)
		u.confirmTrial()

		// The other edit is still rolled back, and the consent does not cover it.
		_, err = u.send(u.operator, accepted, both[1])
		reasonIn(u.t, err, change.CodeRolledBack)
		u.put(u.a.pipeline, home, "fixed")
		u.wantBoth(content{www: "bad", home: "fixed"})
	})
}

func TestFixDisplacesARolledBackCNAME(t *testing.T) {
	undoTest(t, func(u undoing) {
		u.put(u.a.pipeline, www, "old")
		cname := change.OpText{Action: change.Set, Name: "www", Type: "CNAME", Contents: []string{"example.net."}}
		got(u.send(u.a.pipeline, publish.ChangeOptions{}, operation(www, "")[0], cname))(u.t)
		u.rollback(u.t, publish.RollbackRequest{Scope: only(www.zone), AcceptDisruption: true})
		u.put(u.a.pipeline, www, "new")
		u.wantBoth(content{www: "new"})
	})
}

func TestRollbackLooksPastUpdates(t *testing.T) {
	for name, r := range map[string]publish.RollbackRequest{
		"all zones": {}, "emergency": {Emergency: true}, "one zone": {Scope: only(www.zone)},
	} {
		t.Run(name, func(t *testing.T) {
			undoTest(t, func(u undoing) {
				laptop := item{www.zone, "laptop"}
				u.sendUpdate(laptop, "leased")
				u.save(www, "good")
				u.applyAll()
				u.save(www, "mistake")
				u.applyAll()
				u.sendUpdate(home, "current")
				u.sendUpdate(laptop, "")

				plan := u.rollback(u.t, r).Plan
				u.wantLive(content{www: "good", home: "current"})
				if text := plan.Text(false); !strings.Contains(text, home.String()+" TXT, "+laptop.String()+" TXT stay") {
					u.t.Errorf("the plan does not list what it keeps:\n%s", text)
				}
				if r.Emergency || r.Scope != nil { // these go further back
					u.sendUpdate(home, "newer")
					u.rollback(u.t, r)
					u.wantLive(content{home: "newer"})
				}
			})
		})
	}
}

func TestRollbackWinsOverAnUpdateThatCannotStay(t *testing.T) {
	undoTest(t, func(u undoing) {
		cname := change.OpText{Action: change.Set, Name: "www", Type: "CNAME", Contents: []string{"example.net."}}
		target := got(u.send(u.a.pipeline, publish.ChangeOptions{}, cname))(u.t).Version
		cname.Action, cname.Contents = change.Delete, nil
		got(u.send(u.a.pipeline, publish.ChangeOptions{AcceptDisruption: true}, cname))(u.t)
		u.sendUpdate(www, "in the way")
		u.sendUpdate(home, "current")
		plan := u.rollback(u.t, publish.RollbackRequest{Version: target, AcceptDisruption: true}).Plan
		u.wantLive(content{www: "example.net", home: "current"})
		if text := plan.Text(false); !strings.Contains(text, "it is removed") {
			u.t.Errorf("the plan does not warn:\n%s", text)
		}
	})
}

func TestHotfixEndsOlderChangesOfItsItems(t *testing.T) {
	undoTest(t, func(u undoing) {
		u.freeze(true)
		older, unrelated := u.put(u.a.pipeline, www, "older"), u.put(u.a.pipeline, home, "unrelated")
		u.save(www, "hotfix")
		plan := u.apply(u.t, publish.ApplyRequest{Scope: only(www.zone), Rollout: &rollout.RolloutRequest{Override: "hotfix"}}).Plan
		if text := plan.Text(false); !strings.Contains(text, older.ID) || strings.Contains(text, unrelated.ID) {
			u.t.Errorf("the plan:\n%s", text)
		}
		if v := u.state(older.ID); v.State != change.Failed || v.Reason.Code != change.CodeConflict {
			u.t.Errorf("the older change is %s: %v", v.State, v.Reason)
		}
		u.freeze(false)
		u.awaitChange(u.t, unrelated.ID, change.Published)
		u.wantBoth(content{www: "hotfix", home: "unrelated"})
	})
}

func TestRecoveryEndsOnlyTheChangesFromBeforeTheLoss(t *testing.T) {
	undoTest(t, func(u undoing) {
		ctx := u.t.Context()
		u.freeze(true)
		old := u.put(u.a.pipeline, www, "old")
		ahead := model.AheadNode{Node: "edge", Epoch: 1, Generation: 100, Version: 100, SeenAt: old.CreatedAt.Add(time.Microsecond)}
		got(u.store.RecordAhead(ctx, ahead, model.AuditEntry{ID: old.ID, At: ahead.SeenAt, Action: "test"}))(u.t)
		u.pause()
		fresh := u.put(u.a.pipeline, home, "fresh")
		_, ended, err := u.plane.Publish().Recovery.Recover(ctx, u.operator, publish.RecoverRequest{BumpEpoch: true})
		u.ok(err)
		if len(ended) != 1 || ended[0].ID != old.ID || ended[0].Reason.Code != change.CodeHistoryLost || u.state(fresh.ID).State != change.Queued {
			u.t.Errorf("the recovery ended %+v", ended)
		}
	})
}
