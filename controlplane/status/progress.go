package status

import (
	"context"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Values of ZoneProgress.State.
const (
	progressAutomatic = "automatic" // automatic publishing will queue the saved edits
	progressReview    = "review"    // automatic publishing leaves them to an operator
	progressQueued    = string(change.Queued)
	progressOnTrial   = string(change.OnTrial)
)

// ZoneProgress says how far a zone's edits are on their way to being published. It reveals nothing
// about the other zones of a version.
type ZoneProgress struct {
	State  string
	Change string // its ID, if the caller may see it
	// Saved means that the progress concerns the zone's saved edits, not separate operations or a
	// rollback.
	Saved bool
	// Stage is the current one of Stages. Both are zero until nodes serve the trial.
	Stage, Stages int
	Reason        *change.Reason // why the edits wait, if known
}

// Progress holds the zones whose edits are on their way.
type Progress map[zone.ID]ZoneProgress

func (p Progress) has(state string) bool {
	for _, z := range p {
		if z.State == state {
			return true
		}
	}
	return false
}

// openChanges returns the unfinished changes of all workspaces, oldest first. Call it before reading
// the saved zones: a change that is published in between must not look as if it was never queued.
func (s *Status) openChanges(ctx context.Context) ([]*change.Change, error) {
	b, err := s.backlog.Do(ctx, s.queue.Backlog)
	if err != nil {
		return nil, err
	}
	// Nodes already serve a logged update, so nobody waits for it.
	return slices.DeleteFunc(slices.Clone(b.Changes), func(c *change.Change) bool { return c.Logged }), nil
}

// progress describes p's zones, or those among them in only. drafts are their unpublished edits. The
// caller must hold a build slot.
func (s *Status) progress(ctx context.Context, p model.Principal, saved *build.Saved, only *build.Selection, drafts map[zone.ID]zoneDraft, open []*change.Change) (Progress, error) {
	found := Progress{}
	for _, c := range open {
		for _, z := range c.Zones {
			if !inStatus(p, only, z) {
				continue
			}
			first, hasEarlier := found[z.ID]
			hasSaved := first.Saved || c.Kind == change.KindApply || c.Kind == change.KindAutomatic
			if hasEarlier && c.State != change.OnTrial { // only the first change of a zone is shown
				first.Saved = hasSaved
				found[z.ID] = first
				continue
			}
			next := ZoneProgress{State: string(c.State), Saved: hasSaved}
			if c.VisibleTo(p) {
				next.Change = c.ID
			}
			if next.Change != "" && c.State == change.Queued {
				why, err := s.rollouts.WhyQueued(ctx, c)
				if err != nil {
					return nil, err
				}
				next.Reason = why
			}
			found[z.ID] = next
		}
	}
	var waiting []zone.ID
	for id, d := range drafts {
		switch z, busy := found[id]; {
		case d.onTrial && z.State != progressOnTrial: // a rollout of the whole platform has no change
			found[id] = ZoneProgress{State: progressOnTrial, Saved: true}
		case d.valid && !busy:
			waiting = append(waiting, id)
		}
	}
	if err := s.addStage(ctx, found); err != nil {
		return nil, err
	}
	return found, s.addAutomatic(ctx, p, saved, waiting, found)
}

// addStage gives the zones on trial the stage of the open rollout.
func (s *Status) addStage(ctx context.Context, found Progress) error {
	if !found.has(progressOnTrial) {
		return nil
	}
	stage, stages, err := s.rollouts.TrialStage(ctx)
	for id, z := range found {
		if z.State == progressOnTrial {
			z.Stage, z.Stages = stage, stages
			found[id] = z
		}
	}
	return err
}

// addAutomatic says what automatic publishing, if p's workspace has it, does with the waiting zones.
func (s *Status) addAutomatic(ctx context.Context, p model.Principal, saved *build.Saved, waiting []zone.ID, found Progress) error {
	if len(waiting) == 0 {
		return nil
	}
	enabled, err := s.auto.EnabledZones(ctx)
	if err != nil || enabled == nil || !enabled(nil, p.Workspace) {
		return err
	}
	reasons, everyZone, err := s.reviewReasons(ctx, p, saved)
	if err != nil {
		return err
	}
	for _, id := range waiting {
		z := ZoneProgress{State: progressReview, Saved: true, Reason: reasons[id]}
		if everyZone != nil {
			z.Reason = everyZone
		} else if z.Reason == nil {
			z.State = progressAutomatic
		}
		found[id] = z
	}
	return nil
}

// reviewReasons says why automatic publishing skips some zones of p's workspace, or every zone.
func (s *Status) reviewReasons(ctx context.Context, p model.Principal, saved *build.Saved) (byZone map[zone.ID]*change.Reason, everyZone *change.Reason, err error) {
	blocked := change.Because(change.CodeOperator, "automatic publishing is paused until an operator has published")
	if s.builder.NeedsOperator(saved) {
		return nil, blocked, nil
	}
	if saved.Only != nil { // a plan can depend on any zone, for example through a shared origin
		if saved, err = s.builder.ReadSaved(ctx); err != nil {
			return nil, nil, err
		}
	}
	rows, own := *saved, &build.Selection{Workspace: p.Workspace}
	rows.ForTenant = true
	pre, err := s.builder.PreviewFrom(ctx, &rows, snapshot.Sources{Saved: own.Includes, HoldBroken: true})
	_, invalid := errors.AsType[*model.ProblemsError](err)
	liveIsUnusable := err != nil && saved.Unverified != nil
	if invalid || liveIsUnusable {
		return nil, blocked, nil
	}
	if err != nil {
		return nil, nil, err
	}
	build.ConcealPlan(pre.Plan)
	byZone = map[zone.ID]*change.Reason{}
	for _, z := range pre.Plan.Zones {
		byZone[z.ID] = publish.ReviewReason(&pre, z)
	}
	return byZone, nil, nil
}
