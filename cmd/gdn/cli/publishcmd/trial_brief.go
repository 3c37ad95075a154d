package publishcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// VerboseFlag adds -v to a command that publishes or undoes.
func (a *Publisher) VerboseFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&a.Verbose, "verbose", "v", false, "show the whole plan, all that was and was not checked, and each step of a trial")
}

// IsBrief reports whether a change is shown as its edits, its checks, and one line of result.
func (a *Publisher) IsBrief() bool { return !a.Verbose && !a.JSON && !a.detailed }

// isBriefTrial reports whether r is a trial that gets only one line of progress. r may be nil.
func (a *Publisher) isBriefTrial(r *client.Rollout) bool {
	return r != nil && r.ConfirmWindow > 0 && !a.Verbose && !a.JSON
}

// introduce starts the display of a rollout that this command has caused. r may be nil.
func (a *Publisher) introduce(r *client.Rollout) rolloutView {
	if a.IsBrief() || a.isBriefTrial(r) {
		return &briefView{a: a, lineView: lineView{w: a.Stderr}}
	}
	if r != nil && !a.JSON {
		a.printProposed(r, true)
	}
	return a.progressView()
}

// briefView shows a trial in one line, which it updates on a terminal.
type briefView struct {
	lineView // reports outages
	a        *Publisher
	started  bool
}

func (v *briefView) show(now *client.Rollout) {
	v.silence = false
	if v.a.StderrIsTerminal {
		columns, _ := v.a.screen()
		v.a.WaitProgress(clipLine(safetext.Terminal(fmt.Sprintf("v%d: %s", now.Version, stateLine(now))), columns-1))
	} else if !v.started {
		v.a.Notef("trying v%d on %s\n", now.Version, cmdutil.Count(now.EpochSize, "node"))
	}
	v.started = true
}

func (v *briefView) lost(err error) {
	v.end()
	v.lineView.lost(err)
}

func (v *briefView) end() { v.a.WaitProgress("") }

// printOutcome prints the result of a successful rollout that this command has caused, in detail.
func (a *Publisher) printOutcome(r *client.Rollout) {
	a.printWentLive(r)
	a.printHowToUndo()
}

// trialOf returns the verdict on r, which is empty if there is none or the caller may not see it.
func trialOf(r *client.Rollout) *evidence.HealthAssessment {
	if r.Evidence == nil || r.Evidence.Trial == nil {
		return new(evidence.HealthAssessment)
	}
	return r.Evidence.Trial
}

// printRises prints the result of a change that is live although failures rose during its trial.
func (a *Publisher) printRises(result, rises string) {
	a.Printf("! %s, but failures rose during its trial\n  %s\n", result, safetext.Terminal(rises))
}
