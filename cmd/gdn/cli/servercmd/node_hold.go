package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/edgehost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/node"
)

func (a *Commands) NodeHoldCommand() *cobra.Command {
	var req node.HoldRequest
	cmd := a.holdCommand(&req, &cobra.Command{
		Use:   "hold [DIR]",
		Short: "Take back a recent change on this machine's node, without a control plane",
		Long: `Take back a recent change on the running node of this machine. Use it when gdn undo cannot work.
It needs no control plane, database, token or free disk space.

The node stores the changes of the last day. Find the mistake with --list, and pass its version to
--undo. Without a flag, the command takes back the newest change, and looks past renewed certificates.

The command prints the changes first, and asks for confirmation on a terminal. Run it on each node, as
root or as the server's user. DIR is the state directory or data directory, and is found if omitted.

It names each protection that the hold lifts. It refuses to take back one change if the result is unclear
or invalid, or lifts a protection that the change did not add.

The node serves later versions without the edits that it holds back, also after a restart. A zone that
cannot safely follow them stays as it is, and gdn status says so. The hold ends when a published version
has none of the edits, or with gdn node release. A new hold replaces it. Held nodes run no trials.`,
	})
	cmd.Flags().BoolVar(&req.List, "list", false, "list the stored changes with their times and edits, and change nothing")
	cmd.Flags().Var((*storedVersion)(&req.Undo), "undo", "take back only the change that led to `VERSION`")
	cmd.Flags().Var((*storedVersion)(&req.Version), "version", "take back all changes after `VERSION`, in all zones")
	return cmd
}

// storedVersion is a flag that accepts 7 or v7.
type storedVersion uint64

func (v *storedVersion) String() string { return strconv.FormatUint(uint64(*v), 10) }
func (v *storedVersion) Type() string   { return "uint64" }

func (v *storedVersion) Set(text string) error {
	n, err := strconv.ParseUint(strings.TrimPrefix(text, "v"), 0, 64)
	if err != nil {
		return errors.New("it must be a version, such as v7; gdn node hold --list shows them")
	}
	*v = storedVersion(n)
	return nil
}

func (a *Commands) NodeReleaseCommand() *cobra.Command {
	return a.holdCommand(&node.HoldRequest{Release: true}, &cobra.Command{
		Use:   "release [DIR]",
		Short: "End the hold of the node on this machine",
		Long: `End the hold of the node on this machine. It then serves the newest version that it has received.
The command prints the changes first, and finds DIR, as gdn node hold does.`,
	})
}

// holdCommand completes a command that sends req to the local node.
func (a *Commands) holdCommand(req *node.HoldRequest, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "print the changes without making them")
	yes := cmd.Flags().Bool("yes", false, "do not ask for confirmation")
	cmd.Args = cmdutil.Args(0, 1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		one, all := req.Undo != 0, req.Version != 0
		if (one && all) || (req.List && (one || all)) {
			return cmdutil.Usagef(cmd, "give only one of --list, --undo and --version")
		}
		dir, err := a.localServerDir(args)
		switch {
		case err != nil:
		case req.List:
			err = a.listStoredChanges(cmd.Context(), dir)
		default:
			err = a.changeHold(cmd.Context(), dir, *req, *yes)
		}
		return ExplainLocalServer(err)
	}
	return a.JSONFlag(cmd)
}

// localServerDir returns the directory in args, or else that of the one server on this machine.
func (a *Commands) localServerDir(args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	if dir := a.Getenv(cmdutil.EnvStateDir); dir != "" {
		return dir, nil
	}
	var found []string
	for _, dir := range []string{a.knownStandalone(), defaultDataDir, cmdutil.DefaultStateDir, a.KnownNode(), cmdutil.PackagedStateDir} {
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
	return "", cmdutil.Hint(errors.New("this machine has several servers"), "pass one of their directories: %s", strings.Join(found, ", "))
}

func (a *Commands) changeHold(ctx context.Context, dir string, req node.HoldRequest, confirmed bool) error {
	preview := req
	preview.DryRun = true
	res, err := edgehost.RequestHold(ctx, dir, preview)
	if err != nil {
		return err
	}
	changes := res.From != res.To || len(res.Plan.Zones) > 0
	if changes {
		if err := a.printHoldPlan(req, res); err != nil {
			return err
		}
	}
	if !req.DryRun {
		mustAsk := changes && !confirmed && a.ReadSecret != nil
		if mustAsk {
			a.Notef("Make these changes on this node? [y/N] ")
			if err := a.AwaitYes(ctx, errors.New("not confirmed; nothing was changed")); err != nil {
				return err
			}
		}
		req = pinHold(req, res)
		shown := res.Lifts
		if res, err = edgehost.RequestHold(ctx, dir, req); err != nil {
			return err
		}
		for _, lift := range res.Lifts {
			if !slices.Contains(shown, lift) {
				a.Notef("warning: a version has arrived since the preview, and now %s\n", lift)
			}
		}
	}
	if res.Unsaved != "" {
		a.Notef("warning: could not record this on disk, so repeat the command if the node restarts: %s\n", res.Unsaved)
	}
	switch {
	case a.JSON:
		return a.PrintJSON(res)
	case req.Release && !res.WasHeld:
		a.Printf("this node is not on hold; it serves version %d\n", res.To)
	case !req.Release && !changes:
		a.Printf("this node is already on hold, and serves %s; to choose another change, see gdn node hold --list\n", res.Serves)
	case req.DryRun:
		a.Printf("dry run: nothing was changed\n")
	case req.Release:
		a.Printf("✓ released; this node serves version %d\n", res.To)
	default:
		a.Printf("✓ this node is on hold, and serves %s\n", res.Serves)
		a.Notef("It holds back these edits until they are undone with gdn undo, or you run gdn node release.\n")
	}
	return nil
}

// pinHold makes a request for the newest change name the one in its preview, because another may be
// published in the meantime.
func pinHold(req node.HoldRequest, preview node.HoldResult) node.HoldRequest {
	switch {
	case req != node.HoldRequest{}, preview.WasHeld:
	case len(preview.Changes) > 0:
		req.Undo = preview.Changes[0].Version
	default: // no stored version has edits
		req.Version = preview.To
	}
	return req
}

func (a *Commands) printHoldPlan(req node.HoldRequest, res node.HoldResult) error {
	out := a.Stdout
	if a.JSON {
		out = a.Stderr
	}
	if req.Undo != 0 {
		fmt.Fprintf(out, "without the edits between v%d and v%d\n", res.To, req.Undo)
	} else {
		fmt.Fprintf(out, "version %d → %d\n", res.From, res.To)
	}
	fmt.Fprint(out, res.Plan.Text(false))
	for _, edit := range res.Replaced {
		fmt.Fprintln(out, "not taken back, because a later change has replaced it:", safetext.Terminal(edit))
	}
	for _, lift := range res.Lifts {
		fmt.Fprintln(out, "warning:", safetext.Terminal(lift))
	}
	switch {
	case slices.Index(res.Stored, req.Version) > 0:
		fmt.Fprintln(out, "This takes back several changes. To take back only one, use --undo VERSION; --list shows them.")
	case len(res.Changes) > 1 && !a.JSON:
		fmt.Fprintln(out, "If the mistake is an earlier change, use --undo VERSION. These are the last ones; --list shows all.")
		return a.printStoredChanges(res.Changes)
	}
	return nil
}

func (a *Commands) listStoredChanges(ctx context.Context, dir string) error {
	res, err := edgehost.RequestHold(ctx, dir, node.HoldRequest{List: true})
	if err != nil {
		return err
	}
	if len(res.Changes) == 0 && !a.JSON {
		a.Printf("this node stores no change yet\n")
		return nil
	}
	return a.printStoredChanges(res.Changes)
}

// printStoredChanges prints a whole row for each edit, so that a search for a zone finds its versions.
func (a *Commands) printStoredChanges(changes []node.StoredChange) error {
	t := &cmdutil.Table{Head: []string{"VERSION", "PREVIOUS", "PUBLISHED", "AUTHOR", "EDIT"}}
	for _, c := range changes {
		edits := slices.Clone(c.Edits)
		if c.Omitted > 0 {
			edits = append(edits, "and "+cmdutil.Count(c.Omitted, "more edit"))
		}
		for _, edit := range edits {
			t.Row(fmt.Sprint("v", c.Version), fmt.Sprint("v", c.Previous), cmdutil.Moment(c.Time), c.Author, edit)
		}
	}
	return a.PrintTable(t, changes)
}
