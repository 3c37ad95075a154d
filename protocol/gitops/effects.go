package gitops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// RemovalEffect returns the effect of the diff's removals, unless it has none or o allows them all. Its ID
// covers the removed lines, so consent to one loss accepts no other.
func (z *Diff) RemovalEffect(o Options) (_ evidence.ImpactEffect, needed bool) {
	var code string
	switch {
	case z.NeedsPrune && !o.Prune:
		code = evidence.CodePruneRequired
	case z.MassRemoval() && !o.YesDelete:
		code = evidence.CodeMassRemoval
	default:
		return evidence.ImpactEffect{}, false
	}
	records := plural.Count(z.Records, "record")
	if z.Sign == Remove { // it lists no edits
		return evidence.Loss(code, z.Zone, z.Zone, "the zone, with "+records, "deleted", z.Fingerprint), true
	}

	what := "the lines marked -"
	if z.Removed > 0 {
		what += fmt.Sprintf(" (%d of %s)", z.Removed, records)
	}
	var lines []string
	for _, edit := range z.Edits {
		if edit.Sign == Remove {
			lines = append(lines, edit.Object, edit.Text)
		}
	}
	return evidence.Loss(code, z.Zone, z.Zone, what, "removed", lines...), true
}

// IsReversal reports whether a file has the effect because it reverses an edit made since the last sync.
func IsReversal(e evidence.ImpactEffect) bool {
	switch e.Code {
	case evidence.CodeReversesPause, evidence.CodeReversesDeploy, evidence.CodeReversesMove,
		evidence.CodeReversesProtection, evidence.CodeReadmitsUser:
		return true
	}
	return false
}

// ReversalFix says how to change the files so that they do not have the reversals among the effects. It
// returns "" if there are none.
func ReversalFix(effects []evidence.ImpactEffect) string {
	var deployed []string
	var fixes []string
	for _, e := range effects {
		switch {
		case e.Code == evidence.CodeReversesDeploy:
			deployed = append(deployed, e.Name)
		case e.Code == evidence.CodeReversesPause:
			fixes = append(fixes, "remove the maintenance key of "+e.Name)
		case IsReversal(e):
			fixes = append(fixes, "copy the edits into the file of "+e.Zone)
		}
	}
	if deployed != nil {
		fixes = append(fixes, fmt.Sprintf("update the file's origins or add %s: [%s]", IgnoreOriginsKey, strings.Join(deployed, ", ")))
	}
	slices.Sort(fixes)
	return strings.Join(slices.Compact(fixes), ", and ")
}
