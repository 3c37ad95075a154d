package publishcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

func (a *Publisher) PlanCommand() *cobra.Command {
	var detailed, impact bool
	var o client.PlanOptions
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "plan",
		Short: "Show what an apply would publish",
		Long: `Show the differences between the saved and the live configuration.

A site stands for its record, pools and certificate; -v lists those.
Changes marked ! can interrupt traffic. Publish them with gdn apply --safe.

With --impact, the nodes replay a sample of recent requests and queries against the change, without
serving it. If a backend changes, they also send a few of those requests to the old and the new one.
Effects marked ! harm traffic that succeeds now. To publish one, pass its ID to gdn apply --accept.

With --hold-broken, each invalid zone keeps its published content, or is omitted if it has none.
Held zones and their problems are listed below the plan.

With --detailed-exitcode, the exit code is 0 for no changes, 2 for changes and 1 for an error.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			var p *client.Plan
			a.Verbose = o.Verbose
			o.Verbose = o.Verbose || a.JSON
			if impact {
				p, err = c.PlanImpact(cmd.Context(), o)
			} else {
				p, err = c.Plan(cmd.Context(), o)
			}
			if err != nil {
				return err
			}
			if a.JSON {
				err = a.PrintJSON(p)
			} else {
				err = errors.Join(a.PrintDetails(p), a.printPlan(p, true))
			}
			if err == nil && detailed && p.Changes > 0 {
				return ExitCode(cmdutil.ExitUsage)
			}
			return err
		},
	})
	cmd.Flags().BoolVarP(&o.Verbose, "verbose", "v", false, "show the old and new content of each object, and who edited")
	cmd.Flags().BoolVar(&o.HoldBroken, "hold-broken", false, "keep the published content of invalid zones")
	cmd.Flags().BoolVar(&impact, "impact", false, "show how the change would affect recent traffic")
	cmdutil.PublishScopeFlags(cmd, &o.Scope)
	cmd.Flags().BoolVar(&detailed, "detailed-exitcode", false, "exit 2 when there are changes")
	return cmd
}

// printPlan prints a plan as text. If advice is true, it says how to publish a disruptive one.
func (a *Publisher) printPlan(p *client.Plan, advice bool) error {
	a.editsShown = true
	if n := p.Ahead; n != nil {
		a.Notef("warning: %s; publishing is blocked until you run gdn recover --bump-epoch, or --adopt to keep that version\n", lostActivation(n))
		if n.UnfinishedChanges > 0 {
			a.Notef("warning: the database has %s that the lost history may have published or cancelled; "+
				"gdn recover ends such changes, and gdn change list --open shows them\n", cmdutil.Count(n.UnfinishedChanges, "unfinished change"))
		}
	}
	text := safetext.TerminalLines(a.planText(p.Plan))
	if p.Impact != nil && len(p.Zones) > 0 && p.LiveVersion != 0 {
		text += impactText(p.Impact)
		a.warningsShown = true
	}
	if advice && p.Disruptive && beyondReplay(p) {
		text += "Pass --accept-disruption to apply this.\n"
	} else if advice && p.Disruptive {
		flags := strings.Join(acceptFlags(neededConsent(p, false)), " ")
		text += "Pass " + strings.TrimSpace("--safe "+safetext.Terminal(flags)) + " to apply this.\n"
	}
	_, err := io.WriteString(a.Stdout, a.PaintPlan(text))
	return err
}

// planText formats a plan. With -v, the records, pools and certificates of a site have their own lines.
func (a *Publisher) planText(p plan.Plan) string {
	if !a.Verbose {
		return p.Text(false)
	}
	p.Zones = slices.Clone(p.Zones)
	for i := range p.Zones {
		lines := slices.Clone(p.Zones[i].Lines)
		for j := range lines {
			if lines[j].Site != "" {
				lines[j].Site, lines[j].Summary = "", ""
			}
		}
		p.Zones[i].Lines = lines
	}
	return p.Text(false)
}

// lostActivation describes an activation that is missing from the database.
func lostActivation(n *client.AheadNode) string {
	witness := "the control plane has published"
	if n.Node != "" {
		witness = "node " + n.Node + " serves"
	}
	return fmt.Sprintf("%s version %d of epoch %d, generation %d, which the database does not contain",
		witness, n.Version, n.Epoch, n.Generation)
}
