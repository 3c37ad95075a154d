package build

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// This file finds the protections that a plan of some saved edits leaves behind. A site's pool and its
// options are separate items, so review can publish a private origin and omit its password.

// maxTriedItems limits the omitted items that are tried in order to name the needed ones.
const maxTriedItems = 50

// Unprotected returns what the plan may expose although the saved zone does not, and the omitted items
// that protect it.
func (pre *Preview) Unprotected(id zone.ID) (exposed exposure.Findings, needed []change.Item) {
	return UnprotectedPart(pre.Find(id).Zone, model.ZoneIn(pre.Old, id), pre.Snap.Zone(id))
}

// UnprotectedPart is like Unprotected for the step from live to part. Any of the zones may be nil.
func UnprotectedPart(saved, live, part *zone.Zone) (exposed exposure.Findings, needed []change.Item) {
	if saved == nil || part == nil { // a zone that goes exposes nothing
		return nil, nil
	}
	wasProtected := live != nil && exposure.HasProtection(live)
	if !wasProtected && !exposure.HasProtection(saved) {
		return nil, nil
	}
	saved = saved.Served()
	omitted, err := change.Between(part, saved)
	if err == nil && len(omitted) == 0 {
		return nil, nil
	}
	exposed = exposure.LeftOut(saved, live, part)
	if len(exposed) == 0 {
		return nil, nil
	}
	// An item is needed if the saved zone is exposed without it.
	omitted = slices.DeleteFunc(omitted, func(e change.Edit) bool { return !e.AffectsHTTP() })
	for _, e := range omitted[:min(len(omitted), maxTriedItems)] {
		rest, err := change.TakeItems(saved, part, []change.Edit{e})
		if err == nil && len(exposure.LeftOut(saved, live, rest).Among(exposed)) > 0 {
			needed = append(needed, e.Item)
		}
	}
	return exposed, needed
}

// WhyUnprotected returns why the plan must not publish only a part of a zone's saved edits, or nil.
func (pre *Preview) WhyUnprotected(id zone.ID) *change.Reason {
	exposed, needed := pre.Unprotected(id)
	if len(exposed) == 0 {
		return nil
	}
	name := pre.Snap.Zone(id).Name
	why := change.Because(change.CodeExposure, "the plan leaves out %s, so it would serve pages without %s", describeItems(needed), exposed.Names())
	rejected := pre.rejected[id].Where(func(e *ItemEdit) bool { return slices.Contains(needed, e.Item) })
	switch {
	case len(rejected) > 0:
		return change.WithWays(why, remedy.Way{Text: "that item has a rejected or withdrawn edit, so its editor must correct it if needed and request it again"},
			remedy.RequestReview.By(remedy.ReviewCommand(name.String())))
	case pre.NeedsReview(id):
		return change.WithWays(why, remedy.Way{Text: "have that edit reviewed and published first, or ask someone who made none of the edits"},
			remedy.ApplyWhole.ByApplying(name.String()))
	}
	return change.WithWays(why, remedy.ApplyWhole.ByApplying(name.String()))
}

// UnprotectedBy predicts, without a build, what the plan of only some edits may expose.
func (d *ZoneDraft) UnprotectedBy(some ItemEdits) (exposure.Findings, error) {
	var omitted []change.Edit
	for _, e := range d.Edits.Without(some) {
		if !e.IsZone() && e.AffectsHTTP() {
			omitted = append(omitted, e.Edit)
		}
	}
	if len(omitted) == 0 {
		return nil, nil
	}
	part, err := change.TakeItems(d.next, d.live, omitted)
	if err != nil {
		return nil, err
	}
	return exposure.LeftOut(d.next, d.live, part), nil
}

func describeItems(items []change.Item) string {
	if len(items) == 0 {
		return "some saved edits"
	}
	var names []string
	for _, item := range items[:min(len(items), maxSubjects)] {
		names = append(names, item.String())
	}
	if len(items) > maxSubjects {
		names = append(names, "others")
	}
	return "the saved edit of " + strings.Join(names, " and ")
}

// warnOfUnprotected adds to the plan what admission will refuse.
func (pre *Preview) warnOfUnprotected() {
	for _, z := range pre.Plan.Zones {
		if why := pre.WhyUnprotected(z.ID); why != nil {
			pre.Plan.Warnings = append(pre.Plan.Warnings, snapshot.Problem{Zone: z.Name, ID: z.ID, Code: why.Code, Message: why.Message, Cause: why.Cause})
		}
	}
}
