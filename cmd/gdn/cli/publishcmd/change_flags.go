package publishcmd

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

// ChangeFlags are the flags of the commands that add a change to the queue.
type ChangeFlags struct {
	message, Override                  string
	AcceptDisruption, acceptRolledBack bool
	Accept                             []string
	Wait                               bool
	Limit                              waitLimit
}

const messageHelp = "`TEXT` to record in the history as the reason for this change"

const OverrideFreezeHelp = "publish during a freeze, and record this `REASON`; operators only"

const acceptRolledBackHelp = "publish edits that were rolled back before; a scoped token needs the action republish"

func (f *ChangeFlags) Add(a *Publisher, cmd *cobra.Command) {
	a.VerboseFlag(cmd)
	flags := cmd.Flags()
	flags.StringVarP(&f.message, "message", "m", "", messageHelp)
	AcceptFlag(cmd, &f.Accept, AcceptHelp)
	flags.BoolVar(&f.AcceptDisruption, "accept-disruption", false, "publish with the cluster's settings, whatever replay predicts")
	flags.BoolVar(&f.acceptRolledBack, "accept-rolled-back", false, acceptRolledBackHelp)
	flags.BoolVar(&f.Wait, "wait", f.Wait, "wait until the nodes serve the change")
	f.Limit.add(cmd)
	cmdutil.MarkAdvanced(cmd, "accept-disruption", "accept-rolled-back")
}

// NeedPublish returns a usage error if one of the named flags was given without a flag that publishes.
func NeedPublish(cmd *cobra.Command, publish bool, names ...string) error {
	for _, name := range names {
		if !publish && cmd.Flags().Changed(name) {
			return cmdutil.Usagef(cmd, "--%s needs --now", name)
		}
	}
	return nil
}

// waitLimit is the value of --timeout for a change. Zero means that it was not given.
type waitLimit time.Duration

func (l *waitLimit) add(cmd *cobra.Command) {
	cmd.Flags().Func("timeout", "stop waiting after this `DURATION`; the change continues (default: no limit until the change is published, "+
		"then 2m for the nodes)", func(text string) error {
		var d time.Duration
		if cmdutil.DurationFlag(&d, 0).Set(text) != nil || d <= 0 {
			return errors.New("write a positive number with its unit, as in 90s or 1h30m")
		}
		*l = waitLimit(d)
		return nil
	})
}

// changeExitHelp is appended to the help of commands that wait for a change.
const changeExitHelp = `

Exit codes when waiting:

  0  every node serves the change, or it is published and no node is connected` + FailureExitHelp

const FailureExitHelp = `
  1  it was refused, some nodes do not serve it in time, or the outcome is unknown
  3  it was cancelled, or its rollout was aborted
  4  its trial was reverted, or it has been undone
  5  it is still queued or on trial at --timeout`
