package publish

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// actionChangeSaved is the audit log action for the edits that a change makes to a saved zone.
const actionChangeSaved = "zone.change"

// publish passes the merged version to the pipeline. It updates the progress of the changes in
// memory; to stores it.
func (m *merger) publish(ctx context.Context, a *attempt, to rollout.Committer) error {
	mg := a.merged
	mg.method = a.method
	mg.commitTo = to
	if err := m.describe(ctx, mg); err != nil {
		return err
	}
	var pub publication
	ro, err := m.pipeline.publish(ctx, &mg.draft, func(p publication) (*model.Replay, error) {
		pub = p
		return nil, nil
	})
	if err != nil {
		return err
	}
	state := change.Published
	if ro != nil {
		state = change.OnTrial
	}
	for _, c := range mg.changes {
		c.Progress = change.Progress{
			State: state, Version: pub.version, Epoch: mg.Platform.Epoch, Generation: pub.generation, Rollout: pub.rollout,
			Retry: change.Retry{Checks: c.Checks, Renewal: c.Renewal},
		}
	}
	hasSafeTrial := ro != nil && a.method.Safe && a.method.ConfirmWindow > 0
	if hasSafeTrial && mg.impact != nil {
		m.pipeline.evidence.NoteReplay(ctx, ro.ID, mg.Sides().WithTrials(mg.impact, mg.Plan.Zones))
	}
	return nil
}

// describe fills in what the history and the audit log record of mg.
func (m *merger) describe(ctx context.Context, mg *merged) error {
	first := mg.changes[0]
	mg.author, mg.message = mg.credit()
	if len(mg.changes) == 1 {
		mg.scope = first.Scope
	}
	mg.noteHosts()
	mg.storeCacheWarnings()
	mg.storeNotes()
	if first.Kind == change.KindRollback {
		return m.describeRollback(ctx, mg)
	}
	mg.record.Sources = mg.sources
	mg.addWarnings()
	if err := m.planDeletions(ctx, mg); err != nil {
		return err
	}
	return mg.recordReverts()
}

// planDeletions makes a revert or sync that removes a zone delete the saved zone too, unless it has drafts.
func (m *merger) planDeletions(ctx context.Context, mg *merged) (err error) {
	for _, c := range mg.changes {
		for i, ref := range c.Zones {
			content, live := &c.Content.Zones[i], model.ZoneIn(mg.Old, ref.ID)
			if !c.EditsSavedZones() || !content.Remove || live == nil {
				continue
			}
			content.Deletes, err = m.restorer.Deletion(ctx, c.Author.Principal(), ref.Workspace, live)
			if err != nil {
				return err
			}
		}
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
	// Nodes and the history tell a fold by its author.
	if len(mg.changes) > 1 && !slices.ContainsFunc(mg.changes, func(c *change.Change) bool { return !isUpdate(c) }) {
		p.Email = cmp.Or(p.Email, zonedns.AuthorPrefix+"*")
		message = fmt.Sprintf("%d dynamic updates", len(mg.changes))
	}
	return p, message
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
// publish them again. Bringing a change back says nothing against the undo that it removes.
func (mg *merged) recordReverts() error {
	byOperator := func(c *change.Change) bool { return c.Kind == change.KindRevert && c.Author.Operator && !c.Redo }
	if !slices.ContainsFunc(mg.changes, byOperator) {
		return nil
	}
	attempts, err := build.AttemptsOf(mg.Snap, mg.Old)
	mg.record.RolledBack = slices.DeleteFunc(attempts, func(a model.ZoneAttempt) bool {
		return !slices.ContainsFunc(mg.zones[a.Zone].changes, byOperator)
	})
	for i, a := range mg.record.RolledBack { // a revert shares its zones with no other change
		mg.record.RolledBack[i].Version = cmp.Or(mg.zones[a.Zone].changes[0].TargetVersion, a.Version)
	}
	return err
}

// describeRollback is describe for a rollback, which is the only change in its version.
func (m *merger) describeRollback(ctx context.Context, mg *merged) (err error) {
	c := mg.changes[0]
	for _, content := range c.Content.Zones {
		if content.Protections != "" {
			mg.message = safetext.Clip(mg.message+"; "+content.Protections, model.MaxMessage)
		}
	}
	if c.Discard {
		mg.discard, err = m.restorer.Discard(ctx, mg.author, mg.Old, mg.Snap, 0, mg.versionOf)
		if err != nil {
			return err
		}
	}
	if err := mg.recordRollback(ctx, m.store, c.Discard, c.Consent.Expired); err != nil {
		return err
	}
	// A zone that keeps later edits has a source of its own.
	isMerged := func(s model.ZoneSource) bool { return mg.zones[s.Zone].NewSource }
	mg.record.Sources = append(slices.DeleteFunc(mg.record.Sources, isMerged), mg.sources...)
	for i, a := range mg.record.RolledBack {
		at := slices.IndexFunc(c.Zones, func(z change.ZoneRef) bool { return z.ID == a.Zone })
		mg.record.RolledBack[i].Reason = change.HarmOf(c.Content.Zones[at])
		// A bake knows its version. The live one may be the rollback of another part of that.
		mg.record.RolledBack[i].Version = cmp.Or(c.Content.Zones[at].Undoes, a.Version)
	}
	return c.NoteRollback(mg.Old, mg.Snap)
}
