package servercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// catchUpTime is how long the built-in node gets to install the version that a recovery has published.
const catchUpTime = 30 * time.Second

// checkRecovered keeps the server in dir closed while it may serve the sites as they were in its backup.
func (a *Commands) checkRecovered(ctx context.Context, dir string) error {
	err := a.awaitRecovery(ctx, dir)
	if err == nil {
		return nil
	}
	return cmdutil.Hint(fmt.Errorf("the server stays closed to visitors: %w", err),
		"to open it regardless, %s", visitorsOwner(LauncherOf(ctx, dir)).Advise(cmdutil.EnvVisitors, ""))
}

func (a *Commands) awaitRecovery(ctx context.Context, dir string) error {
	t, err := cmdutil.StandaloneTarget(dir)
	if err != nil {
		return err
	}
	c, err := a.ClientOf(t)
	if err != nil {
		return err
	}
	status, err := c.Config(ctx)
	if err != nil {
		return err
	}
	unfinished := []problem.Code{problem.NodesUnreported, problem.NodeUnknown, problem.HistoryLost, problem.RecoveryIncomplete}
	for _, p := range cmp.Or(status.NotServed, new(client.NotServed)).Problems {
		if slices.Contains(unfinished, problem.Code(p.Code)) {
			return errors.New(p.Message)
		}
	}
	for deadline := time.Now().Add(catchUpTime); ; {
		node, err := edgehost.Describe(ctx, dir)
		if err != nil || status.Live == nil || node.Version == status.Live.Version {
			return err
		}
		if time.Now().After(deadline) || !wait.Sleep(ctx, JoinReadyPoll) {
			return fmt.Errorf("it has version %d instead of %d; see gdn node list", node.Version, status.Live.Version)
		}
	}
}

func isClosedToVisitors(dir string) bool {
	values, err := StandaloneValues(dir)
	return err == nil && values[cmdutil.EnvVisitors] == edgehost.Off
}

// visitorsOwner returns the launcher whose advice opens a server. Unless l owns that setting, it is one
// that uses gdn restart, which checks the recovery first.
func visitorsOwner(l launcher.Launcher) launcher.Launcher {
	if l.Owns(cmdutil.EnvVisitors) {
		return l
	}
	return launcher.Launcher{Standalone: true}
}

func closedToVisitors(l launcher.Launcher) string {
	return "This server is closed to visitors, and serves sites only on a loopback port. After the recovery, " + visitorsOwner(l).Advise(cmdutil.EnvVisitors, "on")
}

// NoteClosedServer reminds the operator of a standalone server that runs with --visitors off.
func (a *Commands) NoteClosedServer() {
	if t, err := a.SelectTarget(); err == nil && t.Data != "" && isClosedToVisitors(t.Data) {
		a.Notef("%s\n", closedToVisitors(LauncherOf(a.Command.Context(), t.Data)))
	}
}
