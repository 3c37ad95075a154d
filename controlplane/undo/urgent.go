package undo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/footprint"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

const (
	// recentlyServed is how long after its replacement content can return without a trial.
	recentlyServed = 24 * time.Hour
	// An urgent undo delays all other changes, even if it is refused, and the limits of the queue do not
	// apply to it. So a workspace gets maxUrgent a minute, counted among its last countedChanges.
	maxUrgent      = 30
	countedChanges = 200
)

// whyNotUrgent returns why the revert of t is an ordinary safe change, or "".
func (s *Undo) whyNotUrgent(ctx context.Context, p model.Principal, t *target) (string, error) {
	if t.isRedo() {
		return "it brings back a change that was undone", nil
	}
	if s.clock.DatabaseNow().Sub(t.UpdatedAt) >= recentlyServed {
		return "the earlier content has not been served for a day", nil
	}
	served, err := s.replacedServedValues(ctx, t)
	if err != nil || !served {
		return "the earlier content was replaced before it was served", err
	}
	needed, err := s.reliedOn(ctx, t)
	if err != nil || needed != "" {
		return "later changes rely on what it removes, which is " + needed, err
	}
	if !model.IsTenant(p) {
		return "", nil
	}
	recent, err := s.queue.List(ctx, change.Filter{Workspace: p.Workspace}, model.Page{Limit: countedChanges})
	since := s.clock.DatabaseNow().Add(-time.Minute)
	recent = slices.DeleteFunc(recent, func(c *change.Change) bool { return !c.IsUrgentUndo() || c.CreatedAt.Before(since) })
	if len(recent) >= maxUrgent {
		return fmt.Sprintf("the workspace has made %d undos in a minute", maxUrgent), nil
	}
	return "", err
}

// replacedServedValues reports whether nodes have served what t replaced. They have not if an earlier
// change of the same version wrote it.
func (s *Undo) replacedServedValues(ctx context.Context, t *target) (bool, error) {
	// A bake leaves a change's protections, and removing a harmful one is still urgent.
	partlyUndone := t.Reason != nil && t.Reason.Code == change.CodePartlyUndone
	if !t.HadEffect() && !partlyUndone {
		return false, nil
	}
	if t.Logged { // nodes have served each update of a fold
		return true, nil
	}
	if t.Kind != change.KindOps { // no other kind shares a zone in a version
		return true, nil
	}
	earlier, err := s.queue.List(ctx, change.Filter{Workspace: t.Workspace, Version: t.Version}, model.Page{After: t.ID, Limit: model.MaxPage})
	if err != nil {
		return false, err
	}
	if err := s.queue.LoadContent(ctx, earlier); err != nil {
		return false, err
	}
	for _, other := range earlier {
		for i, content := range t.Content.Zones {
			for _, e := range content.Edits {
				if first, shared := other.EditOf(t.Zones[i].ID, e.Item); shared && restoresValueOf(first, e) {
					return false, nil
				}
			}
		}
	}
	return true, nil
}

// restoresValueOf reports whether undoing second brings back something that first wrote to the same item.
func restoresValueOf(first, second change.Edit) bool {
	wrote, errFirst := change.FieldsOf(first)
	overwrote, errSecond := change.FieldsOf(second)
	if errFirst != nil || errSecond != nil {
		return true
	}
	if len(overwrote) == 0 {
		return false
	}
	_, result := overwrote[0].Versions()
	return slices.ContainsFunc(wrote.StatesInValue(result), func(s zonediff.State) bool { return s != zonediff.Live })
}

// withRollbackAdvice adds the command that works to a refusal for lack of memory. A rollback needs less,
// because it takes the zones from a stored version.
func (s *Undo) withRollbackAdvice(ctx context.Context, t *target, why *change.Reason) *change.Reason {
	lacksMemory := slices.ContainsFunc(why.Problems, func(p model.Problem) bool { return p.Code == footprint.Code })
	rollback := s.rollbackAdvice(ctx, t)
	if !lacksMemory || rollback == nil {
		return why
	}
	problem := model.WithWays(model.Problem{Code: footprint.Code, Message: "the undo does not fit in memory"}, rollback...)
	return &change.Reason{Code: why.Code, Message: "the undo is too large", Problems: []model.Problem{problem}}
}

// rollbackAdvice returns the emergency rollback that removes t, or nil if there is none.
func (s *Undo) rollbackAdvice(ctx context.Context, t *target) []remedy.Way {
	row, err := s.store.SnapshotByVersion(ctx, t.Version)
	if err != nil || t.isRedo() || row.ParentVersion == 0 {
		return nil
	}
	command := fmt.Sprintf("gdn rollback v%d --emergency", row.ParentVersion)
	if len(t.Zones) <= maxNamedZones {
		for _, z := range t.Zones {
			command += " --zone " + z.Name.String()
		}
	}
	return []remedy.Way{remedy.RollBackNow.By(command)}
}

// maxNamedZones limits the zones in a suggested command.
const maxNamedZones = 20

// restoreWait is how long an undo waits for nodes to report to a restored database. It is short, because
// the refusal names another way to end the incident.
const restoreWait = 3 * time.Second

// checkHistory refuses to rely on a database that lacks what nodes serve.
func (s *Undo) checkHistory(ctx context.Context, p model.Principal) error {
	if err := s.state.Restore.AwaitFor(ctx, restoreWait); err != nil {
		return err
	}
	platform, err := s.state.CheckedPlatform(ctx)
	switch {
	case err != nil, platform.Ahead == nil:
		return err
	case model.IsTenant(p):
		return change.Because(change.CodeOperator, "nodes serve changes that the database has lost; %s", remedy.AdoptFirst.Run("gdn recover --adopt"))
	}
	return &model.AheadNodeError{Ahead: *platform.Ahead}
}
