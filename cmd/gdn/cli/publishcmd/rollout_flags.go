package publishcmd

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/policy"
	"github.com/guardyn-edge/guardyn/zone"
)

// publishFlags holds the rollout and wait flags shared by apply and rollback. Unset rollout flags
// use the cluster settings.
type publishFlags struct {
	wait    bool
	timeout time.Duration
	rollout time.Duration // rollout wait limit; 0 uses the rollout's deadlines

	acceptImpact           bool
	coordinated, direct    bool
	window, deadline, soak time.Duration
	margin, override       string
}

func (f *publishFlags) Add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.wait, "wait", false, "wait until the nodes serve the version")
	flags.Var(cmdutil.DurationFlag(&f.timeout, nodesTimeout), "timeout", "time limit for --wait; unless set, a queued "+
		"change or a coordinated rollout is followed until it finishes")
	flags.BoolVar(&f.coordinated, "coordinated", false, "use a coordinated rollout: all cohort members apply the "+
		"change, or none do")
	flags.BoolVar(&f.direct, "direct", false, "publish directly: each node applies the change independently")
	flags.Var(cmdutil.DurationFlag(&f.window, 0), "confirm-window", "revert unless the trial is confirmed within this time; "+
		"0 skips the trial (coordinated rollouts only)")
	flags.Var(cmdutil.DurationFlag(&f.deadline, 0), "deadline", "time allowed for the cohort to vote (coordinated rollouts only)")
	flags.Var(cmdutil.DurationFlag(&f.soak, 0), "soak", "how long each member must stay healthy during the trial (coordinated rollouts only)")
	flags.Var(cmdutil.TextValue{Text: &f.margin, Kind: "PERCENT"}, "margin", "allowed increase in the error rate during the trial, "+
		"in percentage points, such as 2% (coordinated rollouts only)")
	flags.StringVar(&f.override, "override", "", "`REASON` for using weaker rollout settings than the cluster requires, "+
		"or for publishing during a freeze")
	flags.BoolVar(&f.acceptImpact, "accept-impact", false, "accept the harm that traffic replay predicts, such as "+
		"blocking an attack; a rollback always does")
	for _, k := range policy.Keys() {
		if k.Trial {
			flags.Var(cmdutil.TextValue{Text: new(string), Kind: k.Argument}, policyFlag(k), k.Help+" (needs a confirm window)")
			cmdutil.MarkAdvanced(cmd, policyFlag(k))
		}
	}
	cmdutil.MarkAdvanced(cmd, "coordinated", "direct", "confirm-window", "deadline", "soak", "margin", "override", "accept-impact")
}

func policyFlag(k policy.Key) string { return strings.ReplaceAll(k.Name, "_", "-") }

// Options returns the rollout options set on the command line, or nil if no such flag was given.
func (f *publishFlags) Options(cmd *cobra.Command) (*client.RolloutOptions, error) {
	if cmd.Flags().Changed("timeout") {
		f.rollout = f.timeout
	}
	o := client.RolloutOptions{Override: f.override, AcceptImpact: f.acceptImpact}
	given := f.override != "" || f.acceptImpact
	switch {
	case f.coordinated && f.direct:
		return nil, cmdutil.Usagef(cmd, "--coordinated and --direct cannot be used together")
	case f.coordinated:
		o.Mode, given = "coordinated", true
	case f.direct:
		o.Mode, given = "direct", true
	case cmd.Flags().Changed("coordinated"): // --coordinated=false
		o.Mode, given = "direct", true
	case cmd.Flags().Changed("direct"):
		o.Mode, given = "coordinated", true
	}
	for _, d := range []struct {
		name string
		from *time.Duration
		to   **client.Duration
	}{
		{"confirm-window", &f.window, &o.ConfirmWindow},
		{"deadline", &f.deadline, &o.Deadline},
		{"soak", &f.soak, &o.Soak},
	} {
		if cmd.Flags().Changed(d.name) {
			*d.to, given = (*client.Duration)(d.from), true
		}
	}
	if cmd.Flags().Changed("margin") {
		margin, err := ParseMargin(f.margin)
		if err != nil {
			return nil, cmdutil.Usagef(cmd, "--margin %q: want percentage points, %s", f.margin, MarginRange)
		}
		o.Margin, given = &margin, true
	}
	var edit policy.Edit
	for _, k := range policy.Keys() {
		if flag := cmd.Flags().Lookup(policyFlag(k)); k.Trial && flag.Changed {
			if err := k.Check(flag.Value.String()); err != nil {
				return nil, cmdutil.Usagef(cmd, "--%s %q: %v", flag.Name, flag.Value, err)
			}
			k.Set(&edit, flag.Value.String())
			o.TrialEdit, given = edit.TrialEdit, true
		}
	}
	if !given {
		return nil, nil
	}
	return &o, nil
}

// ParseMargin parses a percentage with an optional % suffix.
func ParseMargin(s string) (zone.Percent, error) {
	return zone.ParsePercent(strings.TrimSuffix(s, "%") + "%")
}

// rolloutHelp is appended to the help of commands that can start a coordinated rollout.
const rolloutHelp = `

With --coordinated, every cohort member builds the change first. Then all of them apply it, or none
do. Add --confirm-window to revert everywhere unless all members prove healthy in time. Without these
flags, the settings in gdn cluster show apply. See docs/operations/rollouts.md to choose a mode.

With --wait, the exit code is 0 if the rollout was committed (and confirmed, for a trial), 3 if it was
aborted, 4 if it was reverted and 5 if it is still in progress at --timeout.`

// MarginRange describes the valid margins in error messages.
const MarginRange = "0.01% to 100%"
