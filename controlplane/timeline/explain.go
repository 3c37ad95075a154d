package timeline

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// This file adds to one entry what only the zone's other entries know.

// explain sets BuiltAt, UndoneBy and AcceptedEffects.
func (r *reader) explain(ctx context.Context, e *Entry) error {
	if !r.readsContent() || (e.Change != nil && len(e.Change.Zones) == 0) {
		return nil
	}
	if r.ids == nil {
		// A change counts as undone only if it is so in each zone, so any of them has its undo.
		ofZone, err := r.newReader(ctx, r.p, Query{Zone: e.Change.Zones[0].Name.String()})
		if errors.Is(err, model.ErrNotFound) { // it has left the caller's workspace
			return nil
		}
		if err != nil {
			return err
		}
		r = ofZone
		built := Entry{Version: e.Version}
		if err := r.addVersions(ctx, []*Entry{&built}); err != nil {
			return err
		}
		e.BuiltAt = built.BuiltAt
	}
	hasConsent := e.Change != nil && len(e.Change.Accept) > 0
	isPartlyUndone := e.Change != nil && e.Change.Reason != nil && e.Change.Reason.Code == change.CodePartlyUndone
	hasUndo := e.Undone || isPartlyUndone
	if !hasUndo && !hasConsent {
		return nil
	}
	r.query.Runs = true
	latest, err := merge(ctx, []readFunc{r.readChanges, r.readVersions, r.readRollbacks}, model.Page{Limit: model.MaxPage})
	if err != nil {
		return err
	}
	if hasConsent {
		if e.AcceptedEffects, err = r.acceptedEffects(ctx, e, changesOf(latest.Items)); err != nil {
			return err
		}
	}
	if hasUndo {
		e.UndoneBy, err = r.findUndo(ctx, e, latest.Items)
	}
	return err
}

// findUndo returns the newest entry that undoes e, or else the first rollback past it.
func (r *reader) findUndo(ctx context.Context, e *Entry, newestFirst []*Entry) (found *Entry, _ error) {
	later := slices.DeleteFunc(newestFirst, func(u *Entry) bool {
		isOrdinary := u.Change != nil && !u.Change.IsUndo()
		return isOrdinary || u.State != change.Published || u.Version == 0 || u.At.Before(e.At)
	})
	if err := r.complete(ctx, later); err != nil {
		return nil, err
	}
	for _, u := range later {
		target, err := r.targetOf(ctx, u)
		if err != nil {
			return nil, err
		}
		namesVersion := target != 0 && target == e.Version && !spares(u, e)
		if namesVersion || (u.Change != nil && u.Change.Reverts == e.ID) {
			found = u
			break
		}
		if target == 0 && u.Restores != 0 && u.Restores < e.Version && e.Version <= u.Previous {
			found = u
		}
	}
	if found == nil {
		return nil, nil
	}
	return found, r.summarize(ctx, []*Entry{found})
}

// spares reports whether u is the rollback of a bake that has left e in place. It must follow targetOf.
func spares(u, e *Entry) bool {
	content := model.Given(u.Change.Content, change.Content{})
	return slices.ContainsFunc(content.Zones, func(z change.ZoneContent) bool { return slices.Contains(z.Spares, e.ID) })
}

// targetOf returns the one version whose edits u undoes, as the rollback of a bake does, or 0.
func (r *reader) targetOf(ctx context.Context, u *Entry) (uint64, error) {
	if u.Change == nil {
		return 0, nil
	}
	if !u.Change.IsUrgentRollback() {
		return u.Change.RevertsVersion, nil
	}
	if err := r.store.LoadContent(ctx, []*change.Change{u.Change.Change}); err != nil {
		return 0, err
	}
	if len(u.Change.Content.Zones) == 0 { // it was pruned after it was listed
		return 0, nil
	}
	return u.Change.Content.Zones[0].Undoes, nil
}

// acceptedEffects puts the IDs that the author of a change has accepted into words. The audit log
// describes what replay has predicted. What a trial has found is in the earlier change that it stopped.
func (r *reader) acceptedEffects(ctx context.Context, e *Entry, others []*change.Change) ([]string, error) {
	lines, err := r.predictedHarm(ctx, e)
	if err != nil {
		return nil, err
	}
	hasPredictions := len(lines) > 0
	var stopping []evidence.ImpactEffect
	for _, c := range others {
		stopping = append(stopping, model.Given(c.Reason, change.Reason{}).Effects...)
	}
	for _, text := range e.Change.Accept {
		accepted, _ := evidence.ParseAcceptance(text) // the change was validated
		hasID := func(effect evidence.ImpactEffect) bool { return effect.ID == accepted.ID }
		switch at := slices.IndexFunc(stopping, hasID); {
		case hasPredictions && slices.ContainsFunc(e.Change.Content.Effects, hasID):
		case at >= 0:
			lines = append(lines, stopping[at].Name+": "+stopping[at].Text())
		case accepted.Latency > 0:
			lines = append(lines, fmt.Sprintf("responses that take about %d ms", accepted.Latency.Milliseconds()))
		case accepted.Share > 0:
			lines = append(lines, fmt.Sprintf("harm to about %.0f%% of a host's requests", 100*accepted.Share))
		default:
			lines = append(lines, "an effect without a stored description, with the ID "+accepted.ID)
		}
	}
	return lines, nil
}

// predictedHarm returns the accepted predictions for each zone of a published change.
func (r *reader) predictedHarm(ctx context.Context, e *Entry) (lines []string, _ error) {
	if e.State != change.Published {
		return nil, nil
	}
	all, err := r.acceptances.Acceptances(ctx, e.Change.Workspace, "", time.Unix(0, 0))
	for _, a := range all {
		if a.Change == e.ID && a.Predicted {
			lines = append(lines, a.Harm)
		}
	}
	return lines, err
}
