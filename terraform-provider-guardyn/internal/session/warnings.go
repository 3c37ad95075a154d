package session

import (
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// This file presents the control plane's warnings.
//
// A dry run sees only some resources of a plan. Suppose that an apply creates an MX record and its target.
// The dry run of the first calls the target missing. Such warnings therefore wait for the apply, which
// repeats the dry run with all that it is about to publish.

var (
	// missingCodes holds the codes of the warnings that a record which is created later can resolve.
	missingCodes = []string{"target_missing", "target_dangling", "alias_dangling", "spf_target_missing", "glue_missing", "ds_without_ns"}
	// unusedCodes holds those that are normal during an apply, which creates a pool before its load
	// balancer, for example. They are never shown.
	unusedCodes = []string{"list_unused", "pool_unused", "balancer_unreached", "tls_missing"}
)

// newWarnings returns the warnings that a dry run introduces, with those about missing records apart.
func (z *Zone) newWarnings(p *client.Plan) (certain, missing []plan.Problem) {
	for _, w := range p.Warnings {
		ofOtherZone := !w.Zone.IsZero() && w.Zone != z.Name
		switch {
		case w.Older, ofOtherZone, slices.Contains(unusedCodes, w.Code):
		case slices.Contains(missingCodes, w.Code):
			missing = append(missing, w)
		default:
			certain = append(certain, w)
		}
	}
	return certain, missing
}

// describeWarnings words the warnings of a preview, which include those of the nodes.
func (z *Zone) describeWarnings(p *client.Plan) []Warning {
	problems, missing := z.newWarnings(p)
	if missing != nil {
		z.mayLackRecords.Store(true)
	}
	warnings := describeProblems(problems, "")
	if p.Impact == nil {
		return warnings
	}
	for _, e := range p.Impact.Effects {
		for _, text := range evidence.Warnings([]client.ImpactEffect{e}) {
			warnings = addWarning(warnings, e.Name, text)
		}
	}
	return warnings
}

// warnOfMissing names the records that are still missing once the operations are published.
func (z *Zone) warnOfMissing(ctx context.Context, ops []client.Operation) []Warning {
	if !z.mayLackRecords.Load() {
		return nil
	}
	p, err := z.dryRun(ctx, ops)
	if err != nil { // the change itself reports that
		return nil
	}
	_, missing := z.newWarnings(p)
	return describeProblems(missing, ". Ignore this if the rest of the apply resolves it.")
}

func describeProblems(problems []plan.Problem, suffix string) (warnings []Warning) {
	for _, w := range problems {
		subject := "the control plane's warning"
		switch {
		case w.Zone.IsZero():
		case w.Object == "":
			subject = "zone " + w.Zone.String()
		default:
			subject = w.Object + " in " + w.Zone.String()
		}
		text := w.String()
		if suffix != "" {
			text = strings.TrimSuffix(text, ".") + suffix
		}
		warnings = addWarning(warnings, subject, text)
	}
	return warnings
}

// addWarning gives each subject one warning with a summary of its own. OpenTofu shows only the first of
// those that share a summary.
func addWarning(warnings []Warning, subject, text string) []Warning {
	w := Warning{safetext.Terminal("Check " + subject), safetext.Terminal(text)}
	at := slices.IndexFunc(warnings, func(other Warning) bool { return other.Summary == w.Summary })
	if at < 0 {
		return append(warnings, w)
	}
	warnings[at].Detail += "\n\n" + w.Detail
	return warnings
}
