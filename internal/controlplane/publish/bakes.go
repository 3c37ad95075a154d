package publish

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/evidence"
	"github.com/guardyn-edge/guardyn/internal/verdict"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// lateReports is how long reports are still accepted after a rollout has ended.
	lateReports = 2 * time.Second
	// bakeRetry is the delay after a failed rollback.
	bakeRetry = 30 * time.Second
	// maxTrackedZones is the size of a change up to which every publication is checked against it.
	// The zones of a larger change are checked only when they are harmed.
	maxTrackedZones = 100
)

// Bakes closes the observations of ended rollouts, and watches confirmed rollouts during their
// bake. Every control plane runs one. A zone is still rolled back only once, because the change
// that rolls it back has an idempotency key.
type Bakes struct {
	store    Store
	cohort   model.Cohort // may be nil
	clock    *model.Clock
	log      *slog.Logger
	state    *live.State
	versions *live.Versions
	presence *fleet.Presence
	builder  *Builder
	evidence *Evidence
	previews *Previews
	queue    *Queue
	events   *events

	cache map[string]*bake // by rollout ID; only Run uses it
}

// bake caches what one process knows about a baking rollout.
type bake struct {
	zones   map[string][]zone.ID // the changed zones by name
	checked uint64               // the generation that was last checked for republished zones
	retryAt time.Time
}

// evidenceInterval is how often a control plane looks for previews, ended rollouts and bakes.
const evidenceInterval = 500 * time.Millisecond

// Run follows the previews, ended rollouts and bakes of all control planes until ctx is done.
func (b *Bakes) Run(ctx context.Context) {
	tick := time.NewTicker(evidenceInterval)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		open, err := b.previews.refresh(ctx)
		if b.presence.SetListening(err == nil); err != nil {
			continue // the plane logs outages of the store
		}
		if err = b.step(ctx, open); err != nil && !failing && ctx.Err() == nil {
			b.log.Warn("could not evaluate the evidence of a finished rollout; will retry", "error", err)
		}
		failing = err != nil
	}
}

// step advances each open observation, newest first.
func (b *Bakes) step(ctx context.Context, open []Observation) error {
	var errs []error
	cached := b.cache
	b.cache = map[string]*bake{}
	for _, o := range open {
		if !o.Preview && b.cohort != nil {
			errs = append(errs, b.advance(ctx, o.ID, cached[o.ID]))
		} else if o.Preview && b.clock.DatabaseNow().Sub(o.CreatedAt) > previewLifetime { // its control plane has died
			errs = append(errs, b.store.DeletePreview(ctx, o.ID))
		}
	}
	return errors.Join(errs...)
}

func (b *Bakes) advance(ctx context.Context, id string, state *bake) error {
	ro, seats, err := b.cohort.Rollout(ctx, barrier.RolloutID(id))
	if errors.Is(err, barrier.ErrUnknown) {
		return b.store.UpdateObservation(ctx, id, func(o *Observation, _ *RolloutEvidence) { o.Open = false })
	}
	if err != nil || ro.Open() {
		return err
	}
	o, err := b.evidence.read(ctx, ro, seats, barrier.Stages{})
	switch {
	case err != nil || !o.Open:
		return err
	case !o.bakes() && b.clock.DatabaseNow().Sub(ro.DecidedAt) < lateReports:
		return nil
	case !o.bakes():
		return b.close(ctx, o, "")
	}
	if state == nil {
		state, err = b.start(ctx, o)
		if _, gone := errors.AsType[*model.TargetError](err); gone {
			return errors.Join(err, b.close(ctx, o, evidence.BakeStopped))
		}
		if err != nil {
			return err
		}
	}
	b.cache[id] = state
	return b.watch(ctx, o, state)
}

// start finds the zones that the rollout changed.
func (b *Bakes) start(ctx context.Context, o *observed) (*bake, error) {
	done, err := b.builder.buildSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	before, err := b.versions.OpenVersion(ctx, o.Base)
	if err != nil {
		return nil, err
	}
	after, err := b.versions.OpenVersion(ctx, o.rollout.Version)
	if err != nil {
		return nil, err
	}
	state, delta := &bake{zones: map[string][]zone.ID{}}, after.Snap.Delta(before.Snap)
	for _, z := range slices.Concat(delta.Changed, delta.Removed) {
		state.zones[z.Name.String()] = append(state.zones[z.Name.String()], z.ID)
	}
	return state, nil
}

// watch evaluates a bake once.
func (b *Bakes) watch(ctx context.Context, o *observed, state *bake) error {
	if err := b.dropRepublished(ctx, o, state); err != nil {
		return err
	}
	if o.complete(&o.stored); o.stored.Bake.Health.Verdict == verdict.Harmful {
		// Record the decision first, so that it survives a restart or a rollout that blocks it.
		if err := b.update(ctx, o, state.decideRollback); err != nil {
			return err
		}
	}
	status := o.stored.Bake
	switch i := slices.IndexFunc(status.Rollbacks, func(r evidence.BakeRollback) bool { return !r.Done }); {
	case i >= 0:
		return b.rollBack(ctx, o, state, i)
	case len(b.cache) > evidence.MaxBakes || len(state.watched(status)) == 0:
		return b.close(ctx, o, evidence.BakeStopped)
	case b.clock.DatabaseNow().After(status.Until) && slices.ContainsFunc(o.members, func(m evidence.Member) bool { return m.Late }):
		return b.close(ctx, o, evidence.BakeIncomplete)
	case b.clock.DatabaseNow().After(status.Until):
		return b.close(ctx, o, evidence.BakePassed)
	}
	return nil
}

func (s *bake) watched(status *evidence.BakeStatus) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.zones)), func(name string) bool { return !status.Watches(name) })
}

// decideRollback adds a rollback of the harmed zones. Harm to a whole node affects all of them.
func (s *bake) decideRollback(status *evidence.BakeStatus) {
	r := evidence.BakeRollback{Reason: status.Health.Summary}
	r.Findings = slices.DeleteFunc(slices.Clone(status.Health.Findings), func(f evidence.HealthFinding) bool { return f.Verdict != verdict.Harmful })
	r.Zones = slices.DeleteFunc(s.watched(status), func(name string) bool {
		return !slices.ContainsFunc(r.Findings, func(f evidence.HealthFinding) bool { return f.Zone == "" || f.Zone == name })
	})
	if len(r.Zones) > 0 {
		status.Rollbacks = append(status.Rollbacks, r)
	}
}

// dropRepublished stops watching the zones that have been published again.
func (b *Bakes) dropRepublished(ctx context.Context, o *observed, state *bake) error {
	l := b.state.Loaded()
	if l == nil || l.Generation <= max(state.checked, o.rollout.Generation) || len(state.zones) > maxTrackedZones {
		return nil
	}
	_, republished, err := b.partition(ctx, o, state, slices.Sorted(maps.Keys(state.zones)), l.Version)
	if err == nil && len(republished) > 0 {
		err = b.update(ctx, o, func(status *evidence.BakeStatus) {
			for _, name := range republished {
				if status.Watches(name) {
					status.Republished = append(status.Republished, name)
				}
			}
		})
	}
	if err == nil {
		state.checked = l.Generation
	}
	return err
}

// partition separates the zones whose last publication is the rollout from the others.
func (b *Bakes) partition(ctx context.Context, o *observed, state *bake, names []string, live uint64) (ids, republished []string, err error) {
	for _, name := range names {
		last, err := b.store.LastZoneVersion(ctx, state.zones[name], live)
		switch {
		case err != nil && !errors.Is(err, model.ErrNotFound):
			return nil, nil, err
		case last.Version != o.rollout.Version:
			republished = append(republished, name)
		default:
			for _, id := range state.zones[name] {
				ids = append(ids, string(id))
			}
		}
	}
	return ids, republished, nil
}

// update changes the stored status of the bake, and refreshes o.stored.
func (b *Bakes) update(ctx context.Context, o *observed, change func(*evidence.BakeStatus)) error {
	return b.store.UpdateObservation(ctx, o.ID, func(_ *Observation, results *RolloutEvidence) {
		o.complete(results)
		change(results.Bake)
		o.stored = *results
	})
}

// close stores the final results. A bake that has not rolled back ends in the given state.
func (b *Bakes) close(ctx context.Context, o *observed, state string) error {
	return b.store.UpdateObservation(ctx, o.ID, func(stored *Observation, results *RolloutEvidence) {
		if !stored.Open {
			return
		}
		o.complete(results)
		status := results.Bake
		// Another control plane may have decided on a rollback since o was read.
		stored.Open = status != nil && slices.ContainsFunc(status.Rollbacks, func(r evidence.BakeRollback) bool { return !r.Done })
		if status != nil && !stored.Open && status.State == evidence.BakeWatching {
			status.State = state
		}
	})
}
