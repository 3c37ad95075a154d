package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/edit"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// Audit log actions of changes.
const (
	actionChangeSaved     = "zone.change"
	actionChangePublished = "change.publish"
)

// publish signs the merged version and makes it live or proposes it. It updates the progress of the
// changes in memory; to stores it.
func (m *merger) publish(ctx context.Context, a *attempt, to Committer) error {
	mg, first := a.merged, a.merged.changes[0]
	p, message := mg.credit()
	if first.Discard {
		var err error
		if mg.discard, err = m.restorer.discardFor(ctx, p, &mg.target); err != nil {
			return err
		}
	}
	c, err := m.publisher.sign(ctx, p, mg.preview, ApplyRequest{Message: message})
	if err != nil {
		return err
	}
	c.to, c.detail["scope"], c.zones.Sources = to, first.Scope, mg.sources
	if len(mg.changes) > 1 {
		c.detail["scope"], c.also = "", m.creditEntries(mg, c.row.Version)
	} else {
		c.detail["change"] = first.ID
	}
	if first.Kind == change.KindRollback {
		err = m.recordRollback(ctx, mg, &c)
	} else {
		err = cmp.Or(recordAttempts(&c, &mg.preview, a.method.coordinated()), mg.recordReverts(&c))
	}
	if err != nil {
		return err
	}
	if err := m.noteChecks(ctx, a, &c); err != nil {
		return err
	}
	progress := change.Progress{State: change.Published, Version: c.row.Version, Epoch: c.platform.Epoch}
	ro, err := m.publisher.publish(ctx, p, a.method, c, &mg.preview, func(generation uint64, id barrier.RolloutID) (*model.Replay, error) {
		if progress.Generation, progress.Rollout = generation, id; id != "" {
			progress.State = change.OnTrial
		}
		return nil, nil
	})
	if err != nil {
		return err
	}
	for _, c := range mg.changes {
		progress.Checks = c.Checks
		c.Progress = progress
	}
	if ro != nil && a.method.safe && a.method.ConfirmWindow > 0 && mg.impact != nil {
		m.publisher.evidence.noteReplay(ctx, ro.ID, mg.sides().withTrials(mg.impact, mg.plan.Zones))
	}
	return nil
}

// noteChecks starts the watch of a direct publication, if it has one, and records the method in the
// changes and their consent in the audit log.
func (m *merger) noteChecks(ctx context.Context, a *attempt, c *candidate) error {
	mg := a.merged
	if a.method.watch > 0 {
		watching, err := m.previews.announceWatch(ctx, a.method, sides{mg.baseline(), c.snap}, mg.live.Version)
		if err != nil {
			return err
		}
		if !watching {
			a.method.watch = 0
		}
	}
	var accepted []string
	for _, ch := range mg.changes {
		ch.Checks.Method, accepted = a.method.name(), append(accepted, ch.Accept...)
	}
	if a.method.safe {
		c.detail["safe"], c.detail["accepted"] = a.method.name(), safetext.Clip(strings.Join(accepted, " "), model.MaxMessage)
	}
	return nil
}

// credit returns the author and the message of the version.
func (mg *merged) credit() (p model.Principal, message string) {
	first := mg.changes[0]
	p, message = first.Author.Principal(), first.Message
	for _, c := range mg.changes[1:] {
		if c.Author.String() != first.Author.String() {
			p = model.Principal{}
		}
		if c.Message != first.Message || first.Message == "" {
			message = fmt.Sprintf("%d changes", len(mg.changes))
		}
	}
	return p, message
}

// creditEntries returns an audit entry for each author's part in a shared version. A change that
// edits the saved zone has its own entry there.
func (m *merger) creditEntries(mg *merged, version uint64) (entries []model.AuditEntry) {
	for _, c := range mg.changes {
		if c.Kind == change.KindOps || c.Kind == change.KindRevert {
			continue
		}
		a := m.audit.Entry(c.Author.Principal(), "", actionChangePublished, fmt.Sprintf("version %d", version))
		a.Detail = model.AuditDetail(map[string]any{"change": c.ID, "scope": c.Scope, "message": c.Message})
		entries = append(entries, a)
	}
	return entries
}

// savesEntry returns the audit entry for the edits that a change makes to a saved zone.
func (m *merger) savesEntry(c *change.Change, z change.ZoneRef, saves []change.Edit) model.AuditEntry {
	a := m.audit.Entry(c.Author.Principal(), z.Workspace, actionChangeSaved, z.Name.String())
	detail := edit.AuditEdits(saves)
	if detail["change"] = c.ID; !c.Confidential() {
		detail["message"] = c.Message
	}
	a.Detail = model.AuditDetail(detail)
	return a
}

// recordReverts marks the edits that an operator reverts as rolled back, so that a pipeline does not
// publish them again.
func (mg *merged) recordReverts(c *candidate) error {
	byOperator := func(c *change.Change) bool { return c.Kind == change.KindRevert && c.Author.Operator }
	if !slices.ContainsFunc(mg.changes, byOperator) {
		return nil
	}
	attempts, err := attemptsOf(mg.snap, mg.old)
	c.zones.RolledBack = slices.DeleteFunc(attempts, func(a model.ZoneAttempt) bool {
		return !slices.ContainsFunc(mg.zones[a.Zone].changes, byOperator)
	})
	return err
}

// recordRollback completes the candidate of a rollback, which is the only change in its version.
func (m *merger) recordRollback(ctx context.Context, mg *merged, c *candidate) error {
	first := mg.changes[0]
	sources, err := mg.target.sources(ctx, m.store)
	if err != nil {
		return err
	}
	isMerged := func(s model.ZoneSource) bool { return mg.zones[s.Zone].newSource }
	c.zones.Sources = append(slices.DeleteFunc(sources, isMerged), mg.sources...)
	if err := mg.markRollback(c, first.Discard, first.Consent.Expired); err != nil {
		return err
	}
	for i, a := range c.zones.RolledBack {
		at := slices.IndexFunc(first.Zones, func(z change.ZoneRef) bool { return z.ID == a.Zone })
		c.zones.RolledBack[i].Reason = first.Content.Zones[at].Harm
	}
	return nil
}
