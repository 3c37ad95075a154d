package controlplane_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/store"
	"github.com/guardyn-edge/guardyn/controlplane/undo"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

type step struct {
	weight int
	run    func(*simulation, choice)
}

// Steps of at least this weight occur in every history.
const essential = 4

var steps = map[string]step{
	"set":        {6, (*simulation).set},
	"undo":       {4, (*simulation).undo},
	"rollback":   {4, (*simulation).rollBack},
	"update":     {3, (*simulation).update},
	"draft":      {1, (*simulation).draft},
	"apply":      {3, (*simulation).applyDraft},
	"auto":       {1, (*simulation).automatic},
	"freeze":     {3, (*simulation).toggleFreeze},
	"trials":     {1, (*simulation).toggleTrials},
	"decide":     {4, (*simulation).decide},
	"bake":       {1, (*simulation).failBake},
	"respond":    {1, (*simulation).respond},
	"outage":     {1, (*simulation).outage},
	"neighbours": {1, (*simulation).amongNeighbours},
	"crash":      {1, (*simulation).crash},
	"prune":      {1, (*simulation).prune},
	"backup":     {2, (*simulation).backUp},
	"restore":    {2, (*simulation).restore},
	"stray":      {1, (*simulation).restoreUnreachable},
}

func stepNames() []string { return slices.Sorted(maps.Keys(steps)) }

// take takes a step, lets the control plane work, and checks the result.
func (s *simulation) take(m choice) {
	s.begin()
	steps[m.step].run(s, m)
	s.check()
}

// chooseItem returns the first item half of the time.
func chooseItem(n int) item { return modelItems[max(n%6-2, 0)] }

// set sends a change set. Its author is the zone's pipeline, or the operator in its own workspace.
func (s *simulation) set(m choice) {
	i, value := chooseItem(m.a), s.newValue()
	if m.b%6 == 5 {
		value = ""
	}
	by := s.tenants[i.zone].pipeline
	if m.c%3 == 2 && i.zone == modelZones[0] {
		by = s.operator
	}
	err := s.sendSet(by, i, value)
	s.logf("%s sets %s to %q: %v", by.Email, i, value, err)
}

func (s *simulation) sendSet(by model.Principal, i item, value string) error {
	s.intent = request{writes: content{i: value}, saves: true}
	set := publish.ChangeSet{Ops: operation(i, value)}
	set.IdempotencyKey = fmt.Sprint("set-", s.values)
	_, err := s.plane.Publish().Changes.Submit(s.t.Context(), by, i.zone, set)
	return err
}

// crash sends a change set to a control plane whose writes fail, and again to its replacement.
func (s *simulation) crash(m choice) {
	i, value := chooseItem(m.a), s.newValue()
	s.dice.rand = rand.New(rand.NewPCG(uint64(m.b), uint64(m.c)))
	s.calm.Store(false)
	first := s.sendSet(s.tenants[i.zone].pipeline, i, value)
	s.stop()
	s.calm.Store(true)
	s.restart()
	second := s.sendSet(s.tenants[i.zone].pipeline, i, value)
	s.logf("a pipeline sets %s to %q: %v; the control plane crashes; it tries again: %v", i, value, first, second)
	s.pause() // the turn of the dead process expires
}

// update sends a dynamic update with a new value, one that it has sent before, or a deletion.
func (s *simulation) update(m choice) {
	i, value := modelItems[m.a%3], s.newValue()
	switch sent := s.updated[i]; {
	case m.b%4 == 3:
		value = ""
	case m.b%4 == 2 && len(sent) > 0:
		value = sent[m.c%len(sent)]
	}
	s.updated[i] = append(s.updated[i], value)
	s.logf("a key sets %s to %q", i, value)
	s.sendUpdate(i, value)
}

func (s *simulation) draft(m choice) {
	i, value := chooseItem(m.a), s.newValue()
	s.logf("a person saves %s as %q", i, value)
	_, err := s.plane.Publish().Changes.Submit(s.t.Context(), s.tenants[i.zone].person, i.zone, publish.ChangeSet{Ops: operation(i, value), SaveOnly: true})
	s.must("saving", err)
	s.drafts[value] = true
	s.begin()
}

// applyDraft saves a draft, and has the operator publish its zone or all zones in one of several ways.
func (s *simulation) applyDraft(m choice) {
	s.draft(m)
	r := publish.ApplyRequest{Queue: true, AcceptRolledBack: true}
	r.AcceptDisruption = true
	if m.b%2 == 1 {
		r.Scope = only(chooseItem(m.a).zone)
	}
	switch m.c % 3 {
	case 0:
		r.Rollout = &rollout.RolloutRequest{Override: "hotfix"}
	case 1:
		r.Safe = true
	}
	idle := s.openRollout() == nil
	if c, _ := s.sendApply(r); r.Rollout != nil && idle && s.openRollout() == nil && c != nil && c.State == change.Queued {
		s.failf("the hotfix waits, although no rollout is open: %v", c.Reason)
	}
}

func (s *simulation) sendApply(r publish.ApplyRequest) (*change.Change, error) {
	res, c, err := s.plane.Publish().Applier.Submit(s.t.Context(), s.operator, r)
	s.logf("the operator applies %v, safe %t, override %t: v%d %s %v", r.Scope, r.Safe, r.Rollout != nil, res.Version, res.Reason, err)
	if err == nil && c == nil && res.Reason != publish.ReasonNoChanges {
		s.add(&request{id: fmt.Sprint("v", res.Version), zones: modelZones, writes: s.pendingIn(modelZones), version: res.Version, generation: res.Generation})
	}
	return c, err
}

// automatic saves a draft, and turns automatic publishing on for a moment.
func (s *simulation) automatic(m choice) {
	s.draft(m)
	ctx, auto := s.t.Context(), s.plane.NewAutoPublisher()
	workspace := s.tenants[chooseItem(m.a).zone].person.Workspace
	s.logf("automatic publishing runs")
	s.must("enabling it", auto.SetMode(ctx, s.operator, workspace, "safe"))
	for range 2 { // the first step only notices the edit
		s.must("automatic publishing", auto.Step(ctx))
	}
	s.must("disabling it", auto.SetMode(ctx, s.operator, workspace, "inherit"))
}

// rollBack returns all zones, or one, to a recent version.
func (s *simulation) rollBack(m choice) {
	versions := slices.Sorted(maps.Keys(s.versions))
	r := publish.RollbackRequest{Version: versions[max(len(versions)-1-m.a%4, 0)], AcceptDisruption: true, Emergency: m.c%2 == 0, Discard: m.c == 11}
	if m.b%3 == 2 {
		r.Scope = only(modelZones[m.b/3%2])
	}
	err := s.sendRollback(r)
	if _, noTarget := errors.AsType[*model.TargetError](err); !noTarget && !errors.Is(err, model.ErrRolloutOpen) {
		s.must("the rollback", err)
	}
}

func (s *simulation) sendRollback(r publish.RollbackRequest) error {
	live := s.liveRow(s.t).Version
	res, c, err := s.plane.Publish().Rollbacks.Submit(s.t.Context(), s.operator, r)
	s.logf("the operator rolls %v back to v%d, emergency %t, discard %t: v%d %v", r.Scope, r.Version, r.Emergency, r.Discard, res.Version, err)
	if err == nil && c == nil {
		target := cmp.Or(r.Version, res.RestoredFrom, res.Version)
		from := map[string]uint64{modelZones[0]: target, modelZones[1]: target}
		s.add(&request{id: fmt.Sprintf("v%d-v%d", live, res.Version), zones: modelZones, from: from, version: res.Version, generation: res.Generation})
	}
	return err
}

// undo undoes a recent request by its ID, or the last one of the operator or of a pipeline. Half of
// the changes are too old for the urgent path.
func (s *simulation) undo(m choice) {
	if len(s.requests) == 0 {
		return
	}
	by, r := s.operator, undo.Request{}
	switch m.b % 4 {
	case 0, 1:
		r.Change = s.requests[max(len(s.requests)-1-m.a%4, 0)].id
	case 2:
		by = s.tenants[modelZones[m.c%2]].pipeline
	}
	if r.Change == "" {
		last, _ := s.plane.Undo().Undo(s.t.Context(), by, undo.Request{DryRun: true})
		if last.Target.Change != nil {
			r.Change = last.Target.ID
		}
		if by.Operator && r.Change != "" && s.find(r.Change) == nil {
			return // it is the version that added a zone
		}
	}
	idle := s.openRollout() == nil
	s.aged.Store(m.c >= 6)
	res, err := s.plane.Undo().Undo(s.t.Context(), by, r)
	s.aged.Store(false)
	s.logf("%s undoes %q: %s %v", by.Email, r.Change, res.Action, err)
	if res.Target.Change == nil {
		return // there is no last change, or its version was pruned
	}
	target := s.find(res.Target.ID)
	if target == nil {
		s.failf("no request explains %s", res.Target.ID)
	}
	s.intent = request{reverts: target.edits, target: target}
	if !target.published {
		s.must("withdrawing "+target.id, err)
		target.barred = "it was cancelled"
		if res.Action != undo.Nothing {
			maps.DeleteFunc(s.promises, func(_ item, p promise) bool { return p.id == target.id })
		}
		return
	}
	_, pruned := errors.AsType[*model.TargetError](err)
	if whole, _ := s.standing(target); whole == 0 || whole < len(target.edits) || !by.Operator || pruned {
		return
	}
	s.must("undoing "+target.id+", which is live", err)
	if res.Action != undo.Revert {
		s.failf("%s is live, but its undo did %s", target.id, res.Action)
	}
	if res.Change.State == change.Queued && idle && s.openRollout() == nil {
		s.failf("the operator's undo waits, although no rollout is open: %v", res.Change.Reason)
	}
}

func (s *simulation) toggleFreeze(choice) {
	s.frozen = !s.frozen
	s.logf("frozen: %t", s.frozen)
	_, err := s.plane.Publish().Changes.SetFreeze(s.t.Context(), s.operator, s.frozen, "")
	s.must("the freeze", err)
}

// toggleTrials makes every publication a trial with a bake, or ends that.
func (s *simulation) toggleTrials(choice) {
	s.trials = !s.trials
	s.logf("trials: %t", s.trials)
	s.configure()
}

// decide takes the open rollout to its trial or to one of its outcomes.
func (s *simulation) decide(m choice) {
	ctx, ro := s.t.Context(), s.openRollout()
	if ro == nil {
		return
	}
	s.ok(s.cohort.Claim(ctx, s.token))
	switch outcome := m.a % 6; {
	case outcome < 3:
		s.logf("v%d is confirmed", ro.Version)
		s.confirmTrial()
	case ro.Voting() && outcome < 5:
		s.logf("v%d goes on trial", ro.Version)
		s.commit(ro.Ref)
	case ro.Voting():
		s.logf("the vote on v%d fails", ro.Version)
		s.ok(s.cohort.Abort(ctx, ro.Ref, barrier.ByClaim(s.token), "refused"))
	case outcome == 3:
		s.logf("the operator reverts v%d", ro.Version)
		got(s.svc.Rollout().Rollouts.RevertRollout(ctx, s.operator, string(ro.ID), ""))(s.t)
	default:
		s.logf("the trial of v%d fails", ro.Version)
		s.ok(s.cohort.Revert(ctx, ro.Ref, barrier.ByClaim(s.token), "failed"))
	}
}

// failBake has the node report that the last confirmed rollout harms a zone.
func (s *simulation) failBake(m choice) { s.failBakeOf(chooseItem(m.a).zone) }

func (s *simulation) failBakeOf(name string) {
	if s.confirmed == "" {
		return
	}
	_, err := s.svc.Rollout().Evidence.Report(s.t.Context(), s.members[0], string(s.confirmed), rollout.NodeEvidence{
		Switched: true, ElapsedMS: 5000,
		Subjects: []evidence.TrafficSubject{{
			Zone: name, Host: "www." + name, HTTPChanged: true,
			Before: evidence.TrafficCounts{Requests: 500}, After: evidence.TrafficCounts{Requests: 50, ServerErrors: 50},
		}},
	})
	s.logf("the last bake finds harm in %s: %v", name, err)
	s.pause()
}

func (s *simulation) prune(m choice) {
	s.logf("the history is pruned")
	_, err := s.plane.History().History.Prune(s.t.Context(), s.operator, history.PruneRequest{Keep: 1 + m.a%2})
	s.must("pruning", err)
}

type modelBackup struct {
	file           []byte
	reference      *reference
	frozen, trials bool
}

func (s *simulation) backUp(choice) {
	s.logf("the database is backed up")
	path := filepath.Join(s.t.TempDir(), "backup.db")
	s.ok(store.Backup(s.t.Context(), s.url, path))
	s.backup = &modelBackup{got(os.ReadFile(path))(s.t), s.clone(), s.frozen, s.trials}
}

// restore restores the backup, and recovers by adopting what the nodes serve or by publishing again.
func (s *simulation) restore(m choice) {
	if s.backup == nil {
		return
	}
	ctx, served := s.t.Context(), s.live
	path := filepath.Join(s.t.TempDir(), "restored.db")
	s.ok(os.WriteFile(path, s.backup.file, 0o600))
	s.url = "sqlite:" + path
	s.connect()
	s.reference, s.frozen, s.trials, s.confirmed = s.backup.reference.clone(), s.backup.frozen, s.backup.trials, ""
	for _, r := range s.requests {
		if !r.published {
			r.barred = "it was unfinished in the backup"
		}
	}
	if ro := s.openRollout(); ro != nil && ro.Voting() {
		s.ok(s.cohort.Abort(ctx, ro.Ref, barrier.ByOperator("you@example.com"), "restored"))
	}
	if s.openRollout() == nil { // the nodes take a while to reconnect
		stop := run(s.t, s.svc)
		s.pause()
		stop()
		s.connect()
	}
	s.acknowledge()
	ahead := got(s.store.Platform(ctx))(s.t).Ahead != nil
	if ro := s.openRollout(); ro != nil {
		got(s.plane.Rollout().Rollouts.Supersede(ctx, s.operator, ro, "restored"))(s.t)
	}
	if ahead { // the operator takes a while to notice
		s.must("sending the lost version", s.plane.Archive().Offer(ctx, s.served, func(int64) ([]byte, error) { return s.served.Payload, nil }))
		s.stop = run(s.t, s.svc)
		s.pause()
	}
	adopt := ahead && m.a%2 == 0 && !maps.Equal(served, s.live)
	res, err := resultOf(s.svc.Publish().Recovery.Recover(ctx, s.operator, publish.RecoverRequest{BumpEpoch: true, Adopt: adopt}))
	s.logf("the backup is restored, and recovered with adopt %t: v%d", adopt, res.Version)
	s.must("the recovery", err)
	if !ahead {
		s.stop = run(s.t, s.svc)
	}
	s.begin()
	defer func() {
		// The nodes return what the database has lost only now, which is the worst time.
		s.pause()
		s.followStates()
		s.pause()
		s.followStates()
	}()
	if adopt {
		writes := content{}
		for i, e := range s.live.differences(served, modelZones) {
			writes[i] = e.after
		}
		generation := got(s.store.Platform(ctx))(s.t).Generation
		s.add(&request{id: fmt.Sprint("v", res.Version), zones: modelZones, writes: writes, version: res.Version, generation: generation, recovers: true})
		return
	}
	var r publish.ApplyRequest
	r.AcceptDisruption, r.Rollout = true, &rollout.RolloutRequest{Mode: rollout.RolloutDirect, Override: "recovery"}
	_, err = s.sendApply(r)
	s.must("the apply after a recovery", err)
	s.requests[len(s.requests)-1].recovers = true
}
