package publish

import (
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// A draft is content that could go live, and what it would replace. Every kind of request makes one
// and passes it to the pipeline.
type draft struct {
	build.Preview
	method *rollout.Method
	// stored is set if an existing version is to be activated again. Otherwise the content becomes a
	// new version.
	stored *live.Version

	// These fields hold what admission needs besides the plan.
	untrusted   error            // why nodes would reject the signing key; set by the pipeline
	impact      *rollout.Impact  // the result of replay, if there was one; set by the pipeline
	unsupported []*model.Problem // what the nodes could not serve of a stored version
	expired     []*model.Problem // the hosts that a rollback would give an expired certificate
	rejections  build.Rejections // of the zones of an apply
	references  map[zone.ID]reference
	removed     map[zone.Name]*zone.Zone // a cache of sidesOf

	// These fields describe the publication in the history and the audit log.
	author   model.Principal
	message  string
	scope    string
	drafts   map[zone.ID]model.Draft // of an apply
	rollback bool
	// adoption means that nodes already serve the content, so it does not count as an apply.
	adoption bool
	// restoredFrom holds the earlier version that each zone of a rollback comes from.
	restoredFrom map[zone.ID]uint64
	record       model.ZoneRecord // is written in the same transaction
	detail       map[string]any   // is added to the audit entry

	// changes holds the queued changes that the draft consists of, and overtaken the older ones that it
	// ends. commitTo stores both with it, and is nil if there are none.
	changes   []*change.Change
	overtaken []*change.Change
	commitTo  rollout.Committer
}

// termsOf returns the terms of a queued change at its turn. zones is its part of the plan.
func termsOf(c *change.Change, rules []rule, zones []snapshot.ZoneChange) terms {
	drafts := map[zone.ID]model.Draft{}
	for i, content := range c.Content.Zones {
		if content.Draft != nil {
			drafts[c.Zones[i].ID] = *content.Draft
		}
	}
	return terms{
		drafts: drafts, agreed: c.AgreedWith != "", dryRun: c.DryRun,
		rules: rules, stage: atTurn, kind: c.Kind, source: sourceOf(c), zones: zones,
		author: c.Author, consent: c.Consent, accept: c.Accept, safe: c.Safe, priority: c.Priority(), urgentUndo: c.IsUrgentUndo(),
		immediate:    c.Immediate,
		expectedHash: c.IfContentHash, reviewed: c.Content.Reviewed,
	}
}

// everyConsent is the consent of a dry run, which shows what needs consent instead of failing.
var everyConsent = change.Consent{Disruption: true, RolledBack: true, Expired: true}

// Sides returns what replay compares. Neither a way back nor the client of a dynamic update can wait
// for a resolver.
func (d *draft) Sides() rollout.Sides {
	sides := d.Preview.Sides()
	canWait := func(c *change.Change) bool { return !c.IsUndo() && !isUpdate(c) }
	noneCanWait := len(d.changes) > 0 && !slices.ContainsFunc(d.changes, canWait)
	sides.NoLookups = d.rollback || noneCanWait

	if sides.Restores == nil {
		sides.Restores = func(id zone.ID) bool {
			undoesZone := func(c *change.Change) bool { return c.IsUndo() && c.Touches(id) }
			return d.rollback || slices.ContainsFunc(d.changes, undoesZone)
		}
	}
	return sides
}
