package change

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// A BakeRevert is the part of a change that a bake may roll back in one zone. No user approves that
// rollback, so it must open nothing.
//
// Suppose that one change moves a site, gives it a password and blocks /admin. If the new origin fails, the
// bake reverts the move, and keeps the password and the block.
//
// To find out what an edit protects, it is reverted alone and the result is compared with the live zone.
// There is no search for a combination. Admission checks the whole result again.
type BakeRevert struct {
	// Before and After are the zone around the change. Either may be nil. Both have the spared edits.
	Before, After *zone.Zone
	Edits         zonediff.Edits
	// Kept is what reverting the remaining edits would open.
	Kept exposure.Findings
}

// maxTestedParts limits the parts of a change that are reverted alone, because each copies the zone. A
// larger change is rolled back only if that opens nothing.
const maxTestedParts = 200

// PlanBakeRevert chooses among the edits from before to after, either of which may be nil. It leaves
// the spared items alone, but a backend that returns still needs all the protections of before.
func PlanBakeRevert(before, after, live *zone.Zone, spared ...Item) BakeRevert {
	plan := BakeRevert{Before: before, After: after}
	staying, edits := divide(FieldsBetween(before, after), spared)
	if len(staying) > 0 {
		plan.Before = without(edits, after)
	}
	plan.Kept = exposure.OpenedByRevert(before, live, without(edits, live))
	if len(plan.Kept) == 0 {
		plan.Edits = edits
		return plan
	}
	parts := partsOf(edits)
	if len(parts) > maxTestedParts {
		return plan
	}
	stays := map[int]bool{}
	for _, p := range parts {
		alone := without(p.edits, live)
		// An exemption or a list belongs to its rule, although reverting it would refuse more.
		affected := slices.Concat(exposure.OpenedByRevert(before, live, alone), exposure.Opened(alone, live))
		protects := len(plan.Kept.Among(affected)) > 0
		for _, i := range p.indexes {
			stays[i] = protects
		}
	}
	for i, e := range edits {
		if !stays[i] {
			plan.Edits = append(plan.Edits, e)
		}
	}
	return plan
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

// Note describes the protections that the rollback keeps, or returns "".
func (r BakeRevert) Note() string {
	if len(r.Kept) == 0 {
		return ""
	}
	return "the rollback kept the edits needed for " + r.Kept.Names()
}

// MovedHosts returns the existing hosts that a change gives another backend. Either zone may be nil.
func MovedHosts(before, after *zone.Zone) (hosts []string) {
	if !exposure.GainsBackend(before, after) {
		return nil
	}
	for _, host := range exposure.Moved(before, after) {
		hosts = append(hosts, host.String())
	}
	return hosts
}

// acceptMark separates the values that accept a bake's findings from the stored text of its harm. Zone
// attempts keep both in one column.
const (
	acceptMark = "; if that is intended, also pass"
	acceptFlag = " --accept="
)

// JoinHarm returns the stored form of a bake's harm, and of the values that accept it.
func JoinHarm(text string, accept []string) string {
	if len(accept) == 0 {
		return text
	}
	return text + acceptMark + acceptFlag + strings.Join(accept, acceptFlag)
}

// SplitHarm reverses JoinHarm.
func SplitHarm(stored string) (text string, accept []string) {
	at := strings.LastIndex(stored, acceptMark+acceptFlag)
	if at < 0 {
		return stored, nil
	}
	accept = strings.Split(stored[at+len(acceptMark+acceptFlag):], acceptFlag)
	// The text quotes the paths that visitors have requested, which must never become part of a command.
	if slices.ContainsFunc(accept, func(value string) bool { return remedy.Quote(value) != value }) {
		return stored, nil
	}
	return stored[:at], accept
}

// HarmOf returns why a bake has rolled a zone back, after what became of its protections. The harm comes
// last, so that SplitHarm works on the result.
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
