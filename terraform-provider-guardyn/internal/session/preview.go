package session

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// Preview replays recent traffic against an edit, and describes the impact. A preview that fails is a
// warning too, because the apply may still succeed. The error means that a protection will be refused.
func (z *Zone) Preview(ctx context.Context, e Edit) ([]Warning, error) {
	z.protections.notePreview(e)
	// An apply plans each creation again. Without the removal that it has started, that would mislead.
	if z.replacesRemoval(e) {
		return nil, nil
	}
	warnings, err := z.previews.do(ctx, e)
	if err != nil || z.replacesRemoval(e) {
		return nil, err
	}
	z.reporting.Lock()
	defer z.reporting.Unlock()
	return slices.DeleteFunc(warnings, func(w Warning) bool {
		repeated := z.reported[w.Detail]
		z.reported[w.Detail] = true
		return repeated
	}), nil
}

func (z *Zone) preview(ctx context.Context, a attempt) outcome {
	ctx, cancel := context.WithTimeout(ctx, z.session.Timeout)
	defer cancel()
	predicted := new(client.Plan)
	ops, err := z.operations(ctx, z.withSuccessors(a.edits))
	for i := range ops {
		ops[i].If = nil // another resource of the same plan may remove what is in the way
	}
	if len(ops) > 0 {
		predicted, err = z.dryRun(ctx, ops)
	}
	if statusOf(err) == http.StatusUnprocessableEntity && len(z.planned) > 0 {
		// The operations may refer to objects that the same plan creates first.
		predicted, err = z.dryRun(ctx, slices.Concat(z.planned, ops))
	}
	invalid := statusOf(err) == http.StatusUnprocessableEntity
	refused := invalid || isConflict(err) || codeOf(err) == "draft_conflict"
	hasEffects := err == nil && predicted.Impact != nil && len(predicted.Impact.Effects) > 0
	if a.maySplit && (refused || hasEffects) {
		return outcome{split: true}
	}
	z.notePlanned(a.edits, ops)
	onlyDeletes := !slices.ContainsFunc(ops, func(op client.Operation) bool { return op.Op != "delete" })
	switch {
	case IsNotFound(err): // the plan creates the zone
		return outcome{err: certainRefusal(a.edits, z.impactInNewZone(ctx, a.edits), z.session.Accept)}
	case invalid && onlyDeletes:
		return outcome{} // the plan probably removes what refers to it first
	case isConflict(err):
		return outcome{warnings: []Warning{{"The apply may be refused", "Unless this plan removes what is in the way, the apply fails: " + err.Error()}}}
	case refused:
		return outcome{warnings: []Warning{{"The apply may be refused", "A dry run against the live zone failed. " + err.Error()}}}
	case err != nil:
		return outcome{warnings: []Warning{{"Impact on traffic is unknown", fmt.Sprintf("The dry run in zone %s failed: %v", z.Name, err)}}}
	}
	if err := certainRefusal(a.edits, predicted.Impact, z.session.Accept); err != nil {
		z.NoteFailure(a.edits...) // this may be the plan that an apply repeats, and the others then go on
		return outcome{err: err}
	}
	return outcome{warnings: slices.Concat(describeImpact(predicted.Impact, z.session.Accept), z.describeWarnings(predicted))}
}

// withSuccessors adds the edits of earlier previews that claim the names which these free.
func (z *Zone) withSuccessors(edits []Edit) []Edit {
	edits = slices.Clone(edits)
	for _, name := range abandoned(edits...) {
		successor, planned := z.claims[name]
		added := slices.ContainsFunc(edits, func(e Edit) bool { return e.Title == successor.Title && e.Write != nil })
		if planned && !added {
			edits = append(edits, successor)
		}
	}
	return edits
}

func (z *Zone) notePlanned(edits []Edit, ops []client.Operation) {
	for _, e := range edits {
		for _, name := range e.Claims {
			z.claims[name] = e
		}
	}
	for _, op := range ops {
		if op.Kind != "" && op.Op == "set" {
			z.planned = append(z.planned, op)
		}
	}
}

// dryRun returns the plan of operations. Its effects include repeating an edit that was rolled back.
func (z *Zone) dryRun(ctx context.Context, ops []client.Operation) (*client.Plan, error) {
	res, err := whenAdmitted(ctx, func() (*client.ChangeSetResult, error) {
		return z.session.API.ChangeZone(ctx, z.Name.String(), client.ChangeSet{Operations: ops, DryRun: true})
	})
	if err != nil {
		return nil, err
	}
	p := cmp.Or(res.Plan, new(client.Plan))
	if repeats := evidence.Repetitions(p.Zones); repeats != nil && !z.session.AcceptRolledBack {
		p.Impact = cmp.Or(p.Impact, new(client.Impact))
		p.Impact.Effects = append(p.Impact.Effects, repeats...)
	}
	return p, nil
}

func describeImpact(impact *client.Impact, accept []string) (warnings []Warning) {
	if impact == nil {
		return nil
	}
	var harmful, other []client.ImpactEffect
	for _, e := range impact.Effects {
		switch {
		case e.Kind == evidence.KindWarning: // describeWarnings has it
		case needsConsent(e, accept):
			harmful = append(harmful, e)
		default:
			other = append(other, e)
		}
	}
	if harmful != nil {
		summary, cause := "This change repeats an edit that was rolled back", "That needs consent"
		switch {
		case slices.ContainsFunc(harmful, dependsOnTraffic):
			summary, cause = "This change would harm traffic", "Replay of recent traffic predicts harm"
		case slices.ContainsFunc(harmful, func(e client.ImpactEffect) bool { return e.Kind != evidence.KindRepeat }):
			summary, cause = "This change needs consent", "The control plane finds effects that you have not accepted"
		}
		warnings = append(warnings, Warning{summary, cause + ", so the apply will be refused.\n\n" + describeHarm(harmful, accept)})
	}
	if other != nil {
		warnings = append(warnings, Warning{"This change affects traffic", "Replay of recent traffic predicts these harmless or accepted effects.\n\n" + describeEffects(other)})
	}
	if len(impact.Unreplayed) > 0 || impact.Nodes == 0 && len(impact.Missing) > 0 {
		warnings = append(warnings, Warning{"Impact on traffic is unknown", "The nodes did not replay their recent traffic in time. The apply tries again."})
	}
	return warnings
}

func needsConsent(e client.ImpactEffect, accept []string) bool {
	accepted := slices.ContainsFunc(accept, func(value string) bool {
		id, _, _ := strings.Cut(value, ":")
		return id == e.ID
	})
	return e.Harmful && e.Kind != evidence.KindWarning && !accepted
}

func dependsOnTraffic(e client.ImpactEffect) bool {
	return e.Kind != evidence.KindRepeat && evidence.IsReplayed(e)
}

// describeEffects returns a line for each effect. Terraform does not wrap indented lines.
func describeEffects(effects []client.ImpactEffect) string {
	lines := make([]string, len(effects))
	for i, e := range effects {
		if !dependsOnTraffic(e) {
			lines[i] = "  " + safetext.Terminal(e.Name+": "+e.Text())
			continue
		}
		unit := "sampled request"
		if e.Type != "" {
			unit = "sampled " + e.Type + " lookup"
		}
		size := plural.Count(int(e.Samples), unit)
		if e.Samples == 0 {
			size = "no recent traffic"
		}
		if e.Share > 0 {
			size += fmt.Sprintf(", %.3g%% of the host's traffic", 100*e.Share)
		}
		if e.Example != "" {
			size += ", such as " + e.Example
		}
		lines[i] = "  " + safetext.Terminal(fmt.Sprintf("%s: %s → %s (%s)", e.Name, e.Before, e.After, size))
	}
	return strings.Join(lines, "\n")
}
