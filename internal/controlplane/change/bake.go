package change

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/exposure"
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/zone"
)

// A BakeRevert is the part of a change that a bake may roll back in one zone. No user approves that
// rollback, so it must open nothing.
//
// Suppose that one change moves a site, gives it a password, and blocks /admin and /cart:
//
//	The bake finds                     It reverts               It keeps
//	errors from the new origin         the move                 the password and both blocks
//	visitors refused by "block /cart"  the move and that rule   the password and the other block
//
// To find out what an edit protects, it is reverted alone and the result is compared with the live zone.
// There is no search for a combination. Admission checks the whole result again.
type BakeRevert struct {
	// Before and After are the zone around the change. Either may be nil.
	Before, After *zone.Zone
	Edits         zonediff.Edits
	// Baseline is the live zone without the edits whose own refusals are the harm. Lifted is what that opens.
	Baseline *zone.Zone
	Lifted   exposure.Findings
	// Kept is what reverting the remaining edits would open too.
	Kept exposure.Findings
}

// maxTestedParts limits the parts of a change that are reverted alone, because each copies the zone. A
// larger change is rolled back only if that opens nothing.
const maxTestedParts = 200

// PlanBakeRevert chooses among the edits from before to after, either of which may be nil. causes names
// what nodes have blamed for refusing visitors, as evidence.ImpactEffect.Cause does.
func PlanBakeRevert(before, after, live *zone.Zone, causes []string) BakeRevert {
	edits := FieldsBetween(before, after)
	whole := BakeRevert{Before: before, After: after, Edits: edits, Baseline: live}
	opened := exposure.OpenedByRevert(before, live, without(edits, live))
	if len(opened) == 0 {
		return whole
	}
	parts := partsOf(edits)
	if len(parts) > maxTestedParts {
		return BakeRevert{Before: before, After: after, Baseline: live, Kept: opened}
	}
	harmful := harmfulParts(parts, live, blamed(opened, causes, after, live))
	plan := whole.lifting(harmful, parts)
	// A block also protects backends that were added later. Their content was never public.
	if len(exposure.Uncovered(live, before, without(plan.Edits, live))) > 0 {
		return whole.lifting(nil, parts)
	}
	return plan
}

// lifting returns the plan that reverts the harmful parts of r, and the others that protect nothing.
func (r BakeRevert) lifting(harmful, parts []part) BakeRevert {
	before, live := r.Before, r.Baseline
	plan := BakeRevert{Before: before, After: r.After, Baseline: without(r.editsOf(harmful), live)}
	plan.Lifted = exposure.Opened(live, plan.Baseline)
	plan.Kept = exposure.OpenedByRevert(before, plan.Baseline, without(r.Edits, live))
	stays := map[int]bool{}
	for _, p := range parts {
		alone := without(r.editsOf(append(slices.Clip(harmful), p)), live)
		// An exemption or a list belongs to its rule, although reverting it would refuse more.
		affected := slices.Concat(exposure.OpenedByRevert(before, plan.Baseline, alone), exposure.Opened(alone, plan.Baseline))
		protects := len(plan.Kept.Among(affected)) > 0
		for _, i := range p.indexes {
			stays[i] = protects
		}
	}
	for i, e := range r.Edits {
		if !stays[i] {
			plan.Edits = append(plan.Edits, e)
		}
	}
	return plan
}

// editsOf returns the edits of some parts in their original order, which keeps those of an object adjacent.
func (r BakeRevert) editsOf(parts []part) (edits zonediff.Edits) {
	var indexes []int
	for _, p := range parts {
		indexes = append(indexes, p.indexes...)
	}
	slices.Sort(indexes)
	for _, i := range slices.Compact(indexes) {
		edits = append(edits, r.Edits[i])
	}
	return edits
}

func without(edits zonediff.Edits, z *zone.Zone) *zone.Zone {
	reverted, _ := edits.Revert(z)
	return reverted
}

// A part holds edits of one object that stay or go together, and their indexes in the change.
type part struct {
	edits   zonediff.Edits
	indexes []int
}

// partsOf divides the edits that can affect a protection.
func partsOf(edits zonediff.Edits) (parts []part) {
	type key struct {
		object zonediff.Object
		name   string
	}
	position := map[key]int{}
	for i, e := range edits {
		if e.Object.Kind == zonediff.Records && !isProxied(e.Before) && !isProxied(e.After) {
			continue
		}
		k := key{e.Object, partName(e, i)}
		if _, known := position[k]; !known {
			position[k] = len(parts)
			parts = append(parts, part{})
		}
		p := &parts[position[k]]
		p.edits = append(p.edits, e)
		p.indexes = append(p.indexes, i)
	}
	return parts
}

func isProxied(v zonediff.Value) bool {
	r, _ := v.(zone.Record)
	return r.Proxied
}

// partName returns the same name for the edits of an object that form one part. i is unique to e.
func partName(e zonediff.Edit, i int) string {
	switch {
	case e.Object.Kind == zonediff.Ruleset, e.Object.Kind == zonediff.Settings:
		return fmt.Sprint(i)
	case e.Object.Kind != zonediff.LoadBalancer:
		return ""
	case slices.Contains(e.Path, "auth"), slices.Contains(e.Path, "public"):
		// Either of two new users can go alone, but the password would go with both.
		return "authentication"
	case len(e.Path) > 1 && e.Path[0] == "responses":
		return e.Path[1]
	}
	return ""
}

// blamed returns the findings that the causes name. Nodes name a rule by its number, which a later edit can
// shift, so a cause that fits different rules in the versions blames none.
func blamed(opened exposure.Findings, causes []string, versions ...*zone.Zone) (all exposure.Findings) {
	for _, cause := range causes {
		named := opened.Where(func(f exposure.Finding) bool {
			return slices.ContainsFunc(versions, func(z *zone.Zone) bool { return f.HasCause(cause, z) })
		})
		isAmbiguous := slices.ContainsFunc(named, func(f exposure.Finding) bool { return f.Protection != named[0].Protection })
		if !isAmbiguous {
			all = append(all, named...)
		}
	}
	return all
}

// harmfulParts returns the parts that make the blamed protections refuse more. It omits those on which
// authentication depends.
func harmfulParts(parts []part, live *zone.Zone, blamed exposure.Findings) (harmful []part) {
	isAuthentication := func(f exposure.Finding) bool { return f.Kind == exposure.Authentication }
	// A rule that the change has added goes alone. An older one does harm through a list, say.
	isRemoved := func(f exposure.Finding) bool { return f.Cause == "" }
	added := blamed.Where(isRemoved)
	older := blamed.Except(added)
	for _, p := range parts {
		opened := exposure.Opened(live, without(p.edits, live))
		isCause := len(opened.Where(isRemoved).Among(added))+len(opened.Among(older)) > 0
		if isCause && !slices.ContainsFunc(opened, isAuthentication) {
			harmful = append(harmful, p)
		}
	}
	return harmful
}

// Note describes the protections that the rollback keeps and lifts, or returns "".
func (r BakeRevert) Note() string {
	switch {
	case len(r.Kept) > 0 && len(r.Lifted) > 0:
		return fmt.Sprintf("the rollback lifted %s, and kept the edits needed for %s", r.Lifted.Names(), r.Kept.Names())
	case len(r.Kept) > 0:
		return "the rollback kept the edits needed for " + r.Kept.Names()
	case len(r.Lifted) > 0:
		return "the rollback lifted " + r.Lifted.Names()
	}
	return ""
}

// HarmOf returns why a bake has rolled a zone back, after what became of its protections. The harm comes
// last, because it can end with a command.
func HarmOf(content ZoneContent) string {
	if content.Protections == "" {
		return content.Harm
	}
	return content.Protections + "; " + content.Harm
}

// WouldOpen returns the reason for refusing composed content that may open a protected page.
func WouldOpen(opened exposure.Findings) *Reason {
	return Because(CodeExposure, "a rollback may open what is behind %s, so the whole change stays live", opened.Names())
}
