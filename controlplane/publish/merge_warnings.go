package publish

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file gives operations the warnings that a plan of the same saved edits would have shown.

// Codes of the warnings about a rolled-back value in the saved zone.
const (
	codeStaysSaved = "rolled_back_saved"
	codeReplaced   = "rolled_back_replaced"
)

// maxChangeWarnings limits the warnings that are stored with a change.
const maxChangeWarnings = 20

// addWarnings stores the warnings of each change set with it, because its author may have read no plan.
// Hundreds of changes can share a zone, so each zone is examined once.
func (mg *merged) addWarnings() {
	ofRecords, ofExposure := map[zone.ID][]recordWarning{}, map[zone.ID][]snapshot.Problem{}
	ofNewZone := map[zone.ID][]snapshot.Problem{}
	for id, z := range mg.zones {
		if slices.ContainsFunc(z.changes, isChangeSet) {
			ofRecords[id], ofExposure[id] = mg.recordWarnings(z), mg.exposureWarnings(z)
			ofNewZone[id] = mg.partialZoneWarnings(z)
		}
	}
	for _, c := range mg.changes {
		if !isChangeSet(c) {
			continue
		}
		for i, ref := range c.Zones {
			storeWarnings(c, ofNewZone[ref.ID]...)
			edits := c.Content.Zones[i].Edits
			if slices.ContainsFunc(edits, change.Edit.AffectsHTTP) {
				storeWarnings(c, ofExposure[ref.ID]...)
			}
			for _, w := range ofRecords[ref.ID] {
				if slices.ContainsFunc(edits, w.concerns) {
					storeWarnings(c, w.Problem)
				}
			}
		}
	}
}

func isChangeSet(c *change.Change) bool { return c.Kind == change.KindOps && !isUpdate(c) }

func storeWarnings(c *change.Change, warnings ...snapshot.Problem) {
	for _, w := range warnings {
		stored := model.Given(c.Checks.Warnings, nil)
		if len(stored) < maxChangeWarnings && !slices.Contains(stored, w.String()) { // an earlier attempt may have added it
			c.Checks.Warnings = new(append(stored, w.String()))
		}
	}
}

// A recordWarning is a warning of the plan about one record.
type recordWarning struct {
	snapshot.Problem
	set change.Item
	// target is the last word of the record, which for an MX, CNAME or SRV is the name that it points to.
	target string
}

func (w recordWarning) concerns(e change.Edit) bool {
	return e.Item == w.set || (e.Type.Proxiable() && e.Name == w.target)
}

func (mg *merged) recordWarnings(z *mergedZone) (warnings []recordWarning) {
	byObject := map[string][]snapshot.Problem{}
	for _, w := range mg.Plan.Warnings {
		if w.Zone == z.Ref.Name {
			byObject[w.Object] = append(byObject[w.Object], w)
		}
	}
	if len(byObject) == 0 || z.Live == nil {
		return nil
	}
	for _, r := range z.Live.Records {
		for _, w := range byObject["record "+r.Label(z.Ref.Name)] {
			lastWord := r.Content[strings.LastIndexByte(r.Content, ' ')+1:]
			warnings = append(warnings, recordWarning{Problem: w, set: change.SetOf(r), target: strings.TrimSuffix(lastWord, ".")})
		}
	}
	return warnings
}

// exposureWarnings names the saved protections that a zone goes live without.
func (mg *merged) exposureWarnings(z *mergedZone) []snapshot.Problem {
	id := z.Ref.ID
	exposed, _ := build.UnprotectedPart(z.Saved, model.ZoneIn(mg.Old, id), mg.Snap.Zone(id))
	if len(exposed) == 0 {
		return nil
	}
	message := "this serves pages without " + exposed.Names() + ", which is saved but not live"
	return []snapshot.Problem{{Zone: z.Ref.Name, ID: id, Code: codeMayOpen, Message: message}}
}

// partialZoneWarnings names the saved content that the first version of a zone lacks.
func (mg *merged) partialZoneWarnings(z *mergedZone) []snapshot.Problem {
	if model.ZoneIn(mg.Old, z.Ref.ID) != nil || z.Live == nil || z.Saved == nil {
		return nil
	}
	drafts, err := change.Between(z.Live.Served(), z.Saved.Served())
	if err != nil || len(drafts) == 0 { // a warning must not fail the change
		return nil
	}
	var items []change.Item
	for _, e := range drafts {
		items = append(items, e.Item)
	}
	message := "this new zone goes live without the saved " + plural.FirstNames(subjectsOf(items, z.Live, z.Saved), change.ShownNames) +
		"; gdn plan -v shows what remains to be published"
	return []snapshot.Problem{{Zone: z.Ref.Name, ID: z.Ref.ID, Code: change.CodeUnpublished, Message: message}}
}

// savedWarnings returns the exposureWarnings for the dry run of a change set. If that is published
// alone, it also names the rolled-back values that stay saved or are replaced.
func (mg *merged) savedWarnings(c *change.Change) (warnings []snapshot.Problem, _ error) {
	if !isChangeSet(c) {
		return nil, nil
	}
	for i, ref := range c.Zones {
		z := mg.zones[ref.ID]
		warnings = append(warnings, mg.exposureWarnings(z)...)
		if !c.ChecksDrafts || z.Live == nil {
			continue
		}
		_, leftovers, err := z.Unpublished()
		if err != nil {
			return nil, err
		}
		replaced, err := replacedLeftovers(model.ZoneIn(mg.Old, ref.ID), &c.Content.Zones[i])
		if err != nil {
			return nil, err
		}
		savedBefore := mg.Find(ref.ID).Zone
		warn := func(edits []change.Edit, code, fate string) {
			var items []change.Item
			for _, e := range edits {
				items = append(items, e.Item)
			}
			if items != nil {
				message := "the rolled-back edit of " + plural.FirstNames(subjectsOf(items, z.Live, savedBefore), change.ShownNames) + fate
				warnings = append(warnings, snapshot.Problem{Zone: ref.Name, ID: ref.ID, Code: code, Message: message})
			}
		}
		warn(leftovers, codeStaysSaved, " stays saved; gdn status shows how to drop it")
		warn(replaced, codeReplaced, " is replaced by this one; if you still want it, make it again")
	}
	return warnings, nil
}
