package publish

import (
	"fmt"
	"maps"
	"strings"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// This file describes a publication for the history, the audit log and the metrics.

// Audit log actions of the pipeline.
const (
	actionApply           = "config.apply"
	actionRollback        = "config.rollback"
	actionPropose         = "rollout.propose"
	actionChangePublished = "change.publish"
)

// recordZones adds the parts of the zones' record that need the version's number or are the same for
// every kind of request.
func (c *candidate) recordZones() (err error) {
	if c.insert != nil {
		c.record.Changed = model.ChangedZones(c.Old, c.Snap)
		for i, changed := range c.record.Changed {
			c.record.Changed[i].RestoredFrom = c.restoredFrom[changed.Zone]
		}
	}
	if c.rollback {
		return c.recordDiscard()
	}
	// Note which edits the version tries, so that they are recognised if it is undone.
	for _, u := range c.Undone {
		c.record.Retried = append(c.record.Retried, u.Attempts...)
		c.record.RolledBack = append(c.record.RolledBack, u.Rest...)
	}
	if c.method.Coordinated() {
		c.record.Proposed, err = build.AttemptsOf(c.Old, c.Snap)
	}
	return err
}

// recordDiscard notes the values that a coordinated rollback saves when it is proposed. If it then
// fails, they must not look like drafts.
func (c *candidate) recordDiscard() error {
	if !c.method.Coordinated() || len(c.record.Edits) == 0 {
		return nil
	}
	saved, err := build.AttemptsOf(c.Old, c.Snap)
	for _, a := range saved {
		a.Edits = []byte{} // publishing them needs no consent
		c.record.RolledBack = append(c.record.RolledBack, a)
	}
	return err
}

// auditDetail returns what the audit entries of a direct publication and a proposal have in common.
func (c *candidate) auditDetail(generation uint64) map[string]any {
	detail := map[string]any{
		"generation": generation, "content_hash": c.Sealed.ContentHash, "key_id": string(c.Sealed.KeyID),
		"message": c.message, "changes": c.Plan.Changes, "disruptive": c.Plan.Disruptive,
	}
	if c.insert != nil {
		detail["held"] = heldNames(c.Plan)
		detail["scope"] = c.scope
	} else {
		detail["resealed"] = c.reseal != nil
		detail["never_active"] = len(c.Row.Generations) == 0
	}
	if len(c.changes) == 1 {
		detail["change"] = c.changes[0].ID
	}
	if c.method.Safe {
		var accepted []string
		for _, queued := range c.changes {
			accepted = append(accepted, queued.Accept...)
		}
		detail["safe"] = c.method.Name()
		detail["accepted"] = safetext.Clip(strings.Join(accepted, " "), model.MaxMessage)
	}
	maps.Copy(detail, c.detail)
	return detail
}

// maxHeldNames limits how many held zones are listed in an apply's audit entry.
const maxHeldNames = 100

func heldNames(plan *snapshot.Plan) string {
	var names []string
	for _, h := range plan.Held {
		names = append(names, h.Name.String())
	}
	return strings.Join(plural.FirstLines(names, maxHeldNames), " ")
}

func (s *pipeline) commitEntry(c *candidate, generation uint64) model.AuditEntry {
	action := actionApply
	if c.rollback {
		action = actionRollback
	}
	a := s.audit.Entry(c.author, "", action, fmt.Sprintf("version %d", c.Row.Version))
	a.Detail = model.AuditDetail(c.auditDetail(generation))
	return a
}

func (s *pipeline) proposalEntry(c *candidate, ro barrier.Rollout) model.AuditEntry {
	detail := c.auditDetail(ro.Generation)
	maps.Copy(detail, map[string]any{
		"kind": string(c.kind()), "version": c.Row.Version, "members": ro.EpochSize, "roster_revision": ro.RosterRevision,
	})
	c.method.AddAuditFields(detail)
	a := s.audit.Entry(c.author, "", actionPropose, fmt.Sprintf("rollout %s", ro.ID))
	a.Detail = model.AuditDetail(detail)
	return a
}

// keySwitchEntries returns an audit entry if c is the first version with a new signing key.
func (s *pipeline) keySwitchEntries(c *candidate) []model.AuditEntry {
	if c.Live == nil || c.Live.KeyID == s.keys.Signing.ID() {
		return nil
	}
	return []model.AuditEntry{rollout.KeySwitchEntry(s.audit, c.author, c.Live.KeyID, s.keys.Signing.ID())}
}

// otherEntries returns the audit entries for an override of the required method, and for each
// author's part in a shared version.
func (s *pipeline) otherEntries(c *candidate) (entries []model.AuditEntry) {
	target := fmt.Sprintf("version %d", c.Row.Version)
	if len(c.method.Unmet) > 0 {
		a := s.audit.Entry(c.author, "", "rollout.override", target)
		a.Detail = model.AuditDetail(map[string]any{"required": strings.Join(c.method.Unmet, " "), "reason": c.method.Override})
		entries = append(entries, a)
	}
	if len(c.changes) < 2 {
		return entries
	}
	for _, queued := range c.changes {
		if queued.Kind == change.KindOps || queued.Kind == change.KindRevert {
			continue // it edits the saved zone, and has its own entry there
		}
		a := s.audit.Entry(queued.Author.Principal(), "", actionChangePublished, target)
		a.Detail = model.AuditDetail(map[string]any{"change": queued.ID, "scope": queued.Scope, "message": queued.Message})
		entries = append(entries, a)
	}
	return entries
}

// announce counts and logs a direct publication.
func (s *pipeline) announce(c *candidate, generation uint64) {
	log := s.log.With("version", c.Row.Version, "generation", generation, "content_hash", c.Sealed.ContentHash,
		"zones", c.Snap.Len(), "changes", c.Plan.Changes, "by", model.Actor(c.author))
	switch {
	case c.adoption: // Recover logs it
	case c.rollback:
		s.count.Rollbacks.Add(1)
		log.Info("rolled back", "resealed", c.reseal != nil)
	default:
		s.count.Applies.Add(1)
		log.Info("configuration applied", "held", len(c.Plan.Held))
	}
}

func (s *pipeline) announceProposal(c *candidate, ro barrier.Rollout) {
	s.count.Proposals.Add(1)
	s.log.Info("a rollout was proposed", "rollout", string(ro.ID), "generation", ro.Generation, "version", ro.Version, "kind", string(c.kind()),
		"members", ro.EpochSize, "deadline", ro.Deadline, "confirm_window", ro.Window, "by", model.Actor(c.author))
}
