package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
	"github.com/guardyn-edge/guardyn/node"
)

// packagedStateDir is the state directory of the service guardyn-edge.
const packagedStateDir = "/var/lib/guardyn-edge"

func (a *app) nodeHoldCommand() *cobra.Command {
	var req node.HoldRequest
	cmd := a.holdCommand(&req, &cobra.Command{
		Use:   "hold [DIR]",
		Short: "Return the node on this machine to an earlier version, without a control plane",
		Long: `Return the running node on this machine to one of the four confirmed versions before its current one.
Use it when gdn undo cannot work. It needs no control plane, database, token or free disk space.

The command prints the changes first, and asks for confirmation on a terminal. Run it on each node, as
root or as the server's user. DIR is the state directory or data directory, and is found if omitted.

All zones stay on that version, also after a restart. The hold ends when a published version has none
of the edits that it holds back, or with gdn node release.`,
	})
	cmd.Flags().Uint64Var(&req.Version, "version", 0, "hold on `VERSION` instead of the previous one")
	return cmd
}

func (a *app) nodeReleaseCommand() *cobra.Command {
	return a.holdCommand(&node.HoldRequest{Release: true}, &cobra.Command{
		Use:   "release [DIR]",
		Short: "End the hold of the node on this machine",
		Long: `End the hold of the node on this machine. It then serves the newest version that it has received.
The command prints the changes first, and finds DIR, as gdn node hold does.`,
	})
}

// holdCommand completes a command that sends req to the local node.
func (a *app) holdCommand(req *node.HoldRequest, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "print the changes without making them")
	yes := cmd.Flags().Bool("yes", false, "do not ask for confirmation")
	cmd.Args = args(0, 1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, err := a.localServerDir(args)
		if err == nil {
			err = a.changeHold(cmd.Context(), dir, *req, *yes)
		}
		return explainLocalServer(err)
	}
	return a.jsonFlag(cmd)
}

// localServerDir returns the directory in args, or else that of the one server on this machine.
func (a *app) localServerDir(args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	if dir := a.Getenv(envStateDir); dir != "" {
		return dir, nil
	}
	var found []string
	for _, dir := range []string{a.knownStandalone(), defaultDataDir, defaultStateDir, packagedStateDir} {
		absolute, err := filepath.Abs(dir)
		if dir == "" || err != nil || slices.Contains(found, absolute) {
			continue
		}
		if err := restart.Ping(absolute); err == nil || errors.Is(err, fs.ErrPermission) {
			found = append(found, absolute)
		}
	}
	switch len(found) {
	case 0:
		return "", fmt.Errorf("%w in the usual directories of this machine", restart.ErrNotRunning)
	case 1:
		return found[0], nil
	}
	return "", hint(errors.New("this machine has several servers"), "pass one of their directories: %s", strings.Join(found, ", "))
}

func (a *app) changeHold(ctx context.Context, dir string, req node.HoldRequest, confirmed bool) error {
	preview := req
	preview.DryRun = true
	res, err := edgehost.RequestHold(ctx, dir, preview)
	if err != nil {
		return err
	}
	changes := res.From != res.To
	if changes {
		a.printHoldPlan(req, res)
	}
	if !req.DryRun {
		mustAsk := changes && !confirmed && a.ReadSecret != nil
		if mustAsk {
			a.notef("Serve version %d on this node? [y/N] ", res.To)
			if err := a.awaitYes(ctx, errors.New("not confirmed; nothing was changed")); err != nil {
				return err
			}
		}
		req.Version = res.To // a publication in the meantime would shift the default
		if res, err = edgehost.RequestHold(ctx, dir, req); err != nil {
			return err
		}
	}
	if res.Unsaved != "" {
		a.notef("warning: could not record this on disk, so repeat the command if the node restarts: %s\n", res.Unsaved)
	}
	switch {
	case a.json:
		return a.printJSON(res)
	case req.Release && !res.WasHeld:
		a.printf("this node is not held; it serves version %d\n", res.To)
	case !req.Release && !changes:
		a.printf("this node is already held on version %d; --version selects one of %s\n", res.To, storedVersions(res))
	case req.DryRun:
		a.printf("dry run: nothing was changed\n")
	case req.Release:
		a.printf("✓ released; this node serves version %d\n", res.To)
	default:
		a.printf("✓ this node is held on version %d\n", res.To)
		a.notef("It serves no later version until these edits are undone with gdn undo, or you run gdn node release.\n")
	}
	return nil
}

func (a *app) printHoldPlan(req node.HoldRequest, res node.HoldResult) {
	out := a.Stdout
	if a.json {
		out = a.Stderr
	}
	fmt.Fprintf(out, "version %d → %d\n%s", res.From, res.To, res.Plan.Text(false))
	if !req.Release && len(res.Stored) > 1 {
		fmt.Fprintf(out, "Earlier versions on this node, for --version: %s\n", storedVersions(res))
	}
}

func storedVersions(res node.HoldResult) string {
	var versions []string
	for _, v := range res.Stored {
		versions = append(versions, fmt.Sprint(v))
	}
	return strings.Join(versions, ", ")
}

// heldNodes returns the names of the held nodes. A failure to list them must not stop a recovery.
func heldNodes(ctx context.Context, c *api.Client) (names []string) {
	for n, err := range api.All(ctx, c.Nodes) {
		if err == nil && describe.IsHeld(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

// warnOfHeldBackEdits explains that an adoption has merged a mistake with the other lost changes.
func (a *app) warnOfHeldBackEdits(held []string, adopted uint64) {
	if len(held) == 0 {
		return
	}
	a.notef(`warning: v%d includes the edits that these nodes hold back: %s
  gdn undo would also take back the other adopted changes. To remove only the held-back edits:
  1. list them on one of those nodes: gdn node release --dry-run
  2. reverse them in the saved configuration, for example with gdn site set or gdn record set
  3. publish, which ends the holds: gdn apply --direct --accept-disruption
`, adopted, strings.Join(held, ", "))
}
