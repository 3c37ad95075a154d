package publish_test

import (
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/seal"
)

// A request is one way to publish the edit of a scene. send prepares the request,
// arranges the conditions, and returns the outcome.
type request struct {
	name string
	send func(*scene) string
}

// For the requests that are judged "at its turn", the conditions arise while the change waits.
var requests = []request{
	{"apply", applying{}.send},
	{"apply zone", applying{scoped: true}.send},
	{"apply zone at its turn", applying{scoped: true, waits: true}.send},
	{"safe apply", applying{safe: true}.send},
	{"tenant apply", applying{tenant: true}.send},
	{"change set", sendChangeSet},
	{"dynamic update", sendUpdate},
	{"automatic", automating{}.send},
	{"automatic at its turn", automating{waits: true}.send},
	{"revert", sendRevert},
	{"rollback", rollingBack{}.send},
	{"rollback zone", rollingBack{scoped: true}.send},
	{"rollback zone at its turn", rollingBack{scoped: true, waits: true}.send},
	{"emergency", rollingBack{emergency: true}.send},
	{"adopt", sendAdoption},
}

var ownScope = &build.Scope{Zones: []string{ownZone}}

func later(c condition) step { return c.later }

type applying struct{ scoped, waits, safe, tenant bool }

func (a applying) send(s *scene) string {
	ctx := s.t.Context()
	s.each(later)
	by := s.operator
	if a.tenant {
		by = s.pipeline
	}
	s.save(by, ownZone, s.edit)
	r := publish.ApplyRequest{Safe: a.safe, Queue: a.waits}
	r.AcceptDisruption = s.accepted
	if a.scoped {
		r.Scope = ownScope
	}
	if !a.tenant && !a.safe { // neither may choose a method
		r.Rollout = s.method
	}
	if s.reviewed {
		plan := must(s.Plane.History().Reviewer.Plan(ctx, s.operator, history.PlanRequest{Scope: r.Scope}))(s.platform)
		r.ExpectedContentHash = plan.Plan.ContentHash
	}
	return s.submit(a.waits, func() (bool, *change.Change, error) {
		res, c, err := s.Publish().Applier.Submit(ctx, by, r)
		if res.Reason == publish.ReasonNoChanges {
			err = change.Because(change.CodeNoChanges, "nothing to publish")
		}
		return res.RolloutID != "", c, err
	})
}

// submit arranges the conditions and sends a request. If waits is set, it sends the request first,
// and keeps its change in the queue until the conditions hold.
func (s *scene) submit(waits bool, send func() (proposed bool, c *change.Change, err error)) string {
	if waits {
		s.paused.Store(true)
	} else {
		s.arrange()
	}
	proposed, c, err := send()
	switch {
	case err != nil:
		return refusalOf(err)
	case waits:
		s.arrange()
		s.paused.Store(false)
		s.runQueue(10 * time.Second)
		return outcomeOf(must(s.config.Tables.Queue.Get(s.t.Context(), c.ID))(s.platform))
	case c != nil:
		return outcomeOf(c)
	case proposed:
		return "proposed"
	}
	return "published"
}

func changeOutcome(res publish.ChangeResult, err error) string {
	if err != nil {
		return refusalOf(err)
	}
	return outcomeOf(res.Change.Change)
}

func sendChangeSet(s *scene) string {
	s.each(later)
	s.arrange()
	set := publish.ChangeSet{Ops: []change.OpText{s.edit}, ChangeOptions: publish.ChangeOptions{AcceptDisruption: s.accepted}}
	return changeOutcome(s.Publish().Changes.Submit(s.t.Context(), s.pipeline, ownZone, set))
}

func sendUpdate(s *scene) string {
	ctx := s.t.Context()
	s.each(later)
	row := must(s.Plane.Edit().Zones.Zone(ctx, s.operator, ownZone))(s.platform)
	ops := must(change.ParseOps(row.Name, []change.OpText{s.edit}))(s.platform)
	key := must(s.Authority().TSIG.Add(ctx, s.operator, ownZone, authority.KeyRequest{Name: "router", Allow: []string{"update"}}))(s.platform).Key
	s.arrange()
	if err := s.update(key, ops[0]); err != nil {
		return refusalOf(err)
	}
	c := must(s.config.Tables.Queue.Newest(ctx, row.ID))(s.platform)
	return outcomeOf(s.Publish().Updates.Follow(ctx, c.ID))
}

type automating struct{ waits bool }

func (a automating) send(s *scene) string {
	s.each(later)
	s.save(s.operator, ownZone, s.edit)
	s.configure(rollout.ClusterSettingsEdit{Policy: rollout.PolicyEdit{AutoPublish: new("safe")}})
	return s.submit(a.waits, func() (bool, *change.Change, error) {
		ctx := s.t.Context()
		auto := s.NewAutoPublisher()
		for range 2 { // the first step only notices the edit
			s.check(auto.Step(ctx))
		}
		for _, c := range must(s.config.Tables.Queue.List(ctx, change.Filter{}, model.Page{Limit: model.MaxPage}))(s.platform) {
			if c.Kind == change.KindAutomatic && c.Workspace == s.operator.Workspace {
				return false, c, nil
			}
		}
		return false, nil, change.Because("skipped", "the edit was not queued")
	})
}

// undoEdit publishes the edit and then its opposite. It returns the version with the edit, and the
// change that undid it.
func (s *scene) undoEdit() (target uint64, undoing string) {
	target = s.force(s.operator, ownZone, s.edit)
	s.each(later)
	undo := publish.ChangeSet{Ops: []change.OpText{s.undo}, ChangeOptions: publish.ChangeOptions{AcceptDisruption: true, AcceptRolledBack: true}}
	return target, must(s.Publish().Changes.Submit(s.t.Context(), s.operator, ownZone, undo))(s.platform).Change.ID
}

func sendRevert(s *scene) string {
	_, undoing := s.undoEdit()
	s.arrange()
	return changeOutcome(s.Undo().Revert(s.t.Context(), s.operator, undoing, publish.ChangeOptions{AcceptDisruption: s.accepted}))
}

type rollingBack struct{ scoped, waits, emergency bool }

func (b rollingBack) send(s *scene) string {
	ctx := s.t.Context()
	r := publish.RollbackRequest{Emergency: b.emergency, Rollout: s.method, AcceptDisruption: s.accepted}
	r.Version, _ = s.undoEdit()
	if b.scoped {
		r.Scope = ownScope
	}
	if s.reviewed {
		dryRun := r
		dryRun.DryRun = true
		r.ExpectedGeneration = must(resultOf(s.Plane.Publish().Rollbacks.Submit(ctx, s.operator, dryRun)))(s.platform).Generation
	}
	return s.submit(b.waits, func() (bool, *change.Change, error) {
		r.Queue = b.waits
		res, c, err := s.Publish().Rollbacks.Submit(ctx, s.operator, r)
		return res.RolloutID != "", c, err
	})
}

// sendAdoption adopts a version with the edit, which was published on a copy of the database.
func sendAdoption(s *scene) string {
	ctx := s.t.Context()
	s.each(later)
	lost := s.publishOnCopy()
	s.arrange()
	s.loseHistory()
	s.check(s.Archive().Offer(ctx, lost, func(int64) ([]byte, error) { return lost.Payload, nil }))
	if _, err := resultOf(s.Plane.Publish().Recovery.Recover(ctx, s.operator, publish.RecoverRequest{Adopt: true})); err != nil {
		return refusalOf(err)
	}
	return "published"
}

func (s *scene) publishOnCopy() seal.Artefact {
	future := s.restored(s.t, s.backup())
	future.force(s.operator, ownZone, s.edit)
	// It must stay ahead of whatever the conditions publish.
	version := future.force(s.operator, ownZone)
	return seal.Artefact{Sealed: must(future.db.Sealed(s.t.Context(), version))(future), Activation: future.live().Activation}
}
