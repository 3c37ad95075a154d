package controlplane_test

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// These steps are those of an incident: a second responder, and an origin that fails for a while.

// agingQueue makes published changes look a day old to an undo, while aged is set.
type agingQueue struct {
	controlplane.QueueStore
	aged *atomic.Bool
}

func (q agingQueue) Get(ctx context.Context, id string) (*change.Change, error) {
	c, err := q.QueueStore.Get(ctx, id)
	if err == nil && c.State == change.Published && q.aged.Load() {
		c.UpdatedAt = c.UpdatedAt.Add(-24 * time.Hour)
	}
	return c, err
}

// restores reports whether r is a person's undo that does not bring a change back.
func (r *request) restores() bool {
	return r.target != nil && r.target.from == nil && !r.target.restores()
}

// checkNotRepublished fails if r, which has just been published, is a bake's rollback of an undo.
func (s *simulation) checkNotRepublished(r *request) {
	if r.undoes == 0 || len(r.edits) == 0 {
		return
	}
	for _, undo := range s.requests {
		if undo.version == r.undoes && undo.restores() && len(undo.edits) > 0 {
			s.failf("a bake has published again what %s undid", undo.id)
		}
	}
}

// makeMistake publishes a new value as the newest change, and returns its request. It returns nil if the
// value cannot be published now.
func (s *simulation) makeMistake(i item) *request {
	if s.frozen {
		return nil
	}
	s.drain()
	s.begin()
	value := s.newValue()
	err := s.sendSet(s.tenants[i.zone].pipeline, i, value)
	s.logf("a pipeline sets %s to %q by mistake: %v", i, value, err)
	s.drain()
	s.begin()
	if last := s.requests[len(s.requests)-1]; last.edits[i].after == value {
		return last
	}
	return nil
}

// undoMistake has the operator undo the newest request, and reports whether the undo was accepted.
func (s *simulation) undoMistake(m choice) bool {
	s.undo(choice{c: m.c})
	s.check()
	s.begin()
	return s.requests[len(s.requests)-1].restores()
}

// respond has a second responder make one or two emergency rollbacks, during or after an undo.
func (s *simulation) respond(m choice) {
	i := chooseItem(m.a)
	mistake := s.makeMistake(i)
	if mistake == nil || !s.undoMistake(m) {
		return
	}
	if ro := s.openRollout(); ro != nil && m.b%2 == 0 {
		s.commit(ro.Ref)
	}
	r := publish.RollbackRequest{Emergency: true}
	if m.b%3 == 2 {
		r.Scope = only(i.zone)
	}
	s.intent = request{reverts: mistake.edits, target: mistake}
	s.must("the emergency rollback", s.sendRollback(r))
	s.check()
	if s.live[i] != mistake.edits[i].before {
		s.failf("after an undo and an emergency rollback, %s is %q, want %q", i, s.live[i], mistake.edits[i].before)
	}
	dryRun := r
	dryRun.DryRun = true
	further, err := resultOf(s.svc.Publish().Rollbacks.Submit(s.t.Context(), s.operator, dryRun))
	_, hasBothZones := s.versions[cmp.Or(further.RestoredFrom, further.Version)]
	if m.b < 6 || err != nil || !hasBothZones { // going further back can need a target
		return
	}
	s.begin()
	s.must("the second emergency rollback", s.sendRollback(r))
	s.check()
	if s.live[i] == mistake.edits[i].after {
		s.failf("a second emergency rollback has restored the mistake in %s", i)
	}
}

// outage makes an origin fail during the bake of a change or of its undo. If the bake rolls the change
// back, its pipeline tries again.
func (s *simulation) outage(m choice) {
	if !s.trials {
		s.toggleTrials(m)
	}
	i := chooseItem(m.a)
	tried := s.makeMistake(i)
	if tried == nil {
		return
	}
	if m.b%2 == 0 {
		s.undoMistake(m)
		s.drain()
		s.failBake(m)
		return
	}
	s.failBake(m)
	s.drain()
	s.begin()
	if value := tried.edits[i].after; s.live[i] != value {
		s.retry(i, value)
	}
}

// retry sends a value again, with consent to its repetition.
func (s *simulation) retry(i item, value string) {
	ctx, by := s.t.Context(), s.tenants[i.zone].pipeline
	s.logf("the origin has recovered, and the pipeline sets %s to %q again", i, value)
	set := publish.ChangeSet{Ops: operation(i, value), ChangeOptions: publish.ChangeOptions{DryRun: true}}
	res, err := s.plane.Publish().Changes.Submit(ctx, by, i.zone, set)
	s.must("the dry run of the retry", err)
	for _, e := range evidence.Repetitions(res.Plan.Zones) {
		set.Accept = append(set.Accept, e.Accept)
	}
	set.DryRun = false
	s.intent = request{writes: content{i: value}, saves: true}
	_, err = s.plane.Publish().Changes.Submit(ctx, by, i.zone, set)
	s.must("retrying what a bake has rolled back", err)
}
