// Package autopublish queues saved edits that need no review, so that nobody has to apply them.
package autopublish

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Modes of automatic publishing.
const (
	autoOff     = "off"
	autoSafe    = "safe"
	autoInherit = "inherit" // a workspace follows the cluster setting
)

// Timing of automatic publishing.
const (
	autoInterval = 2 * time.Second  // a zone is published once it is unedited for this long
	autoMaxDelay = 30 * time.Second // or once it has been pending for this long
	autoRecheck  = 30 * time.Second // how soon to retry without an edit; also the length of a claim
	// autoAbortPause follows a rollout that was aborted for no fault of a zone. Without it, one
	// unreachable node would keep a rollout open at all times.
	autoAbortPause = 5 * time.Minute
)

// Publisher publishes pending changes that are valid and not disruptive. Every control plane
// can run one. Run and Step must not be called concurrently.
type Publisher struct {
	store      Store
	clock      *model.Clock
	log        *slog.Logger
	audit      *access.AuditLog
	workspaces *access.Workspaces
	settings   *rollout.Settings
	builder    *build.Builder
	rollouts   *rollout.Rollouts
	previews   *rollout.Previews
	queue      *publish.Queue

	enabled bool // for any zone, at the last Step
	pending map[zone.ID]pendingZone
	// Step is idle until recheckAt, unless the newest audit entry is no longer lastAudit.
	lastAudit string
	recheckAt time.Time
}

type pendingZone struct {
	saved *zone.Zone
	since time.Time
}

func (a *Publisher) workspace(ctx context.Context, p model.Principal, ref string) (model.Workspace, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Workspace{}, err
	}
	return a.workspaces.Find(ctx, ref)
}

// Mode returns a workspace's setting: inherit, off or safe. The caller must be an operator.
func (a *Publisher) Mode(ctx context.Context, p model.Principal, workspace string) (string, error) {
	w, err := a.workspace(ctx, p, workspace)
	if err != nil {
		return "", err
	}
	modes, err := a.store.AutoPublishOverrides(ctx)
	return cmp.Or(modes[w.ID], autoInherit), err
}

// SetMode changes a workspace's setting. The caller must be an operator.
func (a *Publisher) SetMode(ctx context.Context, p model.Principal, workspace, mode string) error {
	w, err := a.workspace(ctx, p, workspace)
	if err != nil {
		return err
	}
	if mode != autoInherit && mode != autoOff && mode != autoSafe {
		return model.Malformed("", "auto_publish", "auto_publish_invalid", "auto_publish must be inherit, off or safe, got %.40q", mode)
	}
	entry := a.audit.Entry(p, w.ID, "workspace.auto_publish", w.Name)
	entry.Detail = model.AuditDetail(map[string]any{"auto_publish": mode})
	return a.store.SetAutoPublish(ctx, w.ID, mode, entry)
}

// Run calls Step periodically until ctx is done.
func (a *Publisher) Run(ctx context.Context) {
	reads := idle.FromContext(ctx).NewReader()
	for failing := false; a.pause(ctx, reads); {
		err := a.Step(ctx)
		if err != nil {
			reads.Again()
		}
		if err != nil && !failing && ctx.Err() == nil {
			a.log.Warn("automatic publishing failed; will retry", "error", err)
		}
		failing = err != nil
	}
}

// pause waits for the next Step. It returns false if ctx is done.
func (a *Publisher) pause(ctx context.Context, reads *idle.Reader) bool {
	if a.enabled { // a zone must be unedited for a whole interval
		return wait.Sleep(ctx, autoInterval)
	}
	return reads.Next(ctx, autoInterval)
}

// Step queues the safe edits of the zones that have not been edited since the previous Step, as one
// change for each workspace. It publishes them too, unless they have to wait.
func (a *Publisher) Step(ctx context.Context) error {
	enabled, err := a.EnabledZones(ctx)
	a.enabled = enabled != nil
	if err != nil || !a.enabled {
		a.pending = nil
		return err
	}
	if due, err := a.due(ctx); err != nil || !due {
		return err
	}
	pre, err := a.choose(ctx, enabled)
	if err != nil || pre == nil {
		return err
	}
	now := a.clock.DatabaseNow()
	if claimed, err := a.store.ClaimAutoPublish(ctx, pre.Platform.Generation, now, now.Add(autoRecheck)); !claimed {
		return err
	}
	changes := map[string]*change.Change{}
	for z := range pre.Built.Selected() {
		if changes[z.Workspace] == nil {
			changes[z.Workspace] = change.New(now, model.Principal{}, change.KindAutomatic, "automatic publishing")
		}
		if err := pre.AddPending(changes[z.Workspace], z); err != nil {
			return err
		}
	}
	drafts, err := a.builder.Drafts(ctx, pre)
	if err != nil {
		return err
	}
	for _, c := range changes {
		change.AddDrafts(c, drafts)
	}
	return a.queue.SubmitAutomatic(ctx, slices.Collect(maps.Values(changes)))
}

// EnabledZones returns a filter for the zones that may be published, or nil if there are none.
func (a *Publisher) EnabledZones(ctx context.Context) (func(*zone.Zone, string) bool, error) {
	settings, err := a.settings.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	cluster := settings.Policy.AutoPublish
	modes, err := a.store.AutoPublishOverrides(ctx)
	if err != nil || cluster != autoSafe && !slices.Contains(slices.Collect(maps.Values(modes)), autoSafe) {
		return nil, err
	}
	return func(_ *zone.Zone, workspace string) bool { return cmp.Or(modes[workspace], cluster) == autoSafe }, nil
}

// due reports whether anything may have changed and the cluster is ready for a publication.
func (a *Publisher) due(ctx context.Context) (bool, error) {
	now := a.clock.Now()
	newest, err := a.store.ListAudit(ctx, "", model.Page{Limit: 1})
	if err != nil || len(newest) == 0 || newest[0].ID == a.lastAudit && now.Before(a.recheckAt) {
		return false, err
	}
	h, err := a.settings.Resolve(ctx, nil)
	if err != nil && !errors.Is(err, model.ErrRolloutOpen) {
		return false, err
	}
	a.lastAudit, a.recheckAt = newest[0].ID, now.Add(autoRecheck)
	if ro := h.LastRollout(); h.Coordinated() && ro != nil && ro.State == barrier.Aborted && a.clock.ToDatabase(now).Sub(ro.DecidedAt) < autoAbortPause {
		outcome, err := a.rollouts.Outcome(ctx, ro.ID)
		return len(outcome.Blame) > 0 || outcome.Harm != nil, err
	}
	return true, nil
}

// choose returns a preview of the zones to publish, or nil if there are none.
func (a *Publisher) choose(ctx context.Context, enabled func(*zone.Zone, string) bool) (_ *build.Preview, err error) {
	busy, err := a.queue.BusyZones(ctx)
	if err != nil {
		return nil, err
	}
	done, err := a.builder.BuildSlot(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	saved, err := a.builder.ReadSaved(ctx)
	if err != nil {
		return nil, err
	}
	if a.builder.NeedsOperator(saved) {
		return nil, nil
	}
	verified := func(z *zone.Zone, workspace string) bool {
		return enabled(z, workspace) && !saved.Find(z.ID).Unverified && !saved.NeedsReview(z.ID)
	}
	sel := &build.Selection{Ids: a.settled(a.builder.Compose(saved, snapshot.Sources{Saved: verified}, true))}
	maps.DeleteFunc(sel.Ids, func(id zone.ID, _ string) bool { return busy[id] })
	var pre build.Preview
	// Leaving a zone out can make another one invalid or disruptive, so repeat until none is.
	for before := 0; len(sel.Ids) > 0 && len(sel.Ids) != before; {
		before = len(sel.Ids)
		pre, err = a.builder.PreviewFrom(ctx, saved, snapshot.Sources{Saved: sel.Includes, HoldBroken: true})
		if err != nil {
			return nil, err
		}
		for _, held := range pre.Plan.Held {
			delete(sel.Ids, held.ID)
		}
		for _, z := range pre.Plan.Zones {
			if publish.ReviewReason(&pre, z) != nil || pre.Undone[z.ID].OnTrial {
				delete(sel.Ids, z.ID)
			}
		}
		if len(sel.Ids) == before {
			if err := a.withholdHarmful(ctx, &pre, sel); err != nil {
				return nil, err
			}
		}
	}
	if len(sel.Ids) == 0 {
		return nil, nil
	}
	return &pre, nil
}

// withholdHarmful removes from sel the zones for which replay would refuse the whole batch. Harmful
// edits are recorded, so that their workspace sees the reason and they are not replayed again.
func (a *Publisher) withholdHarmful(ctx context.Context, pre *build.Preview, sel *build.Selection) error {
	if pre.Plan.Disruptive {
		return nil
	}
	impact, err := a.previews.ReplayIfPossible(ctx, pre.Sides())
	if err != nil {
		return err
	}
	var withheld []model.ZoneAttempt
	for _, z := range pre.Plan.Zones {
		live, next := model.ZoneIn(pre.Old, z.ID), pre.Snap.Zone(z.ID)
		why := rollout.PredictedHarm(impact, live, next)
		if why != "" || slices.Contains(impact.Unreplayed, z.Name.String()) {
			delete(sel.Ids, z.ID)
		}
		if why == "" {
			continue
		}
		attempt := model.ZoneAttempt{Zone: z.ID, Reason: why, Withheld: true}
		if pre.Live != nil { // the first version can have effects too
			attempt.Version = pre.Live.Version
		}
		if attempt.Edits, err = change.Fingerprints(live, next); err != nil {
			return err
		}
		withheld = append(withheld, attempt)
	}
	if withheld == nil {
		return nil
	}
	return a.store.WithholdZones(ctx, withheld)
}

// settled returns the pending zones that are no longer being edited, or have waited long enough.
func (a *Publisher) settled(c *snapshot.Composition) map[zone.ID]string {
	now, ids, pending := a.clock.Now(), map[zone.ID]string{}, map[zone.ID]pendingZone{}
	for z := range c.Selected() {
		if !z.Pending {
			continue
		}
		seen, ok := a.pending[z.ID]
		if seen.since.IsZero() {
			seen.since = now
		}
		if ok && seen.saved == z.Saved || now.Sub(seen.since) >= autoMaxDelay {
			// If the zone is not published now, its next edit starts a new wait.
			ids[z.ID], seen.since = z.Workspace, time.Time{}
		} else {
			a.recheckAt = time.Time{}
		}
		pending[z.ID] = pendingZone{z.Saved, seen.since}
	}
	a.pending = pending
	return ids
}
