package publishcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

func (a *Publisher) resumeCommand() *cobra.Command {
	var dryRun bool
	cmd := a.JSONFlag(a.APICommand("resume", "Resume publishing after a freeze (requires an operator token)", 0,
		func(ctx context.Context, c *client.Client, _ []string) error {
			if a.JSON && !dryRun {
				return a.setFreeze(ctx, c, client.Freeze{})
			}
			waiting, err := waitingChanges(ctx, c)
			if err != nil {
				return fmt.Errorf("listing the waiting changes: %w", err)
			}
			if err := a.printWaiting(ctx, c, waiting); err != nil || a.JSON {
				return err
			}
			if dryRun {
				a.Notef("dry run: nothing was changed\n")
				return nil
			}
			return a.setFreeze(ctx, c, client.Freeze{})
		}))
	cmd.Long = `List the waiting changes, and resume publishing after a freeze. Each change is checked again at
its turn. Look first with --dry-run, and cancel any that you do not want with gdn undo CHANGE.
Dynamic updates are only counted, unless you add --verbose.`
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the waiting changes without resuming")
	a.itemsFlag(cmd)
	return cmd
}

// maxDetailedChanges limits the waiting changes whose edits are read, because each takes a request.
const maxDetailedChanges = 50

// waitingChanges returns the queued changes, oldest first.
func waitingChanges(ctx context.Context, c *client.Client) ([]client.Change, error) {
	changes, err := cmdutil.Collect(ctx, 0, func(ctx context.Context, page client.PageOptions) (*client.Page[client.Change], error) {
		return c.Changes(ctx, client.ChangeOptions{PageOptions: page, Open: true})
	})
	if err != nil {
		return nil, err
	}
	changes = slices.DeleteFunc(changes, func(ch client.Change) bool { return ch.State != client.ChangeQueued || describe.IsLogged(ch) })
	slices.Reverse(changes)
	return changes, nil
}

// addEdits reads the edits of the first maxDetailedChanges.
func addEdits(ctx context.Context, c *client.Client, changes []client.Change) error {
	for i := range min(len(changes), maxDetailedChanges) {
		detailed, err := c.Change(ctx, changes[i].ID)
		if err != nil {
			return fmt.Errorf("reading the waiting changes: %w", err)
		}
		changes[i] = *detailed
	}
	return nil
}

func (a *Publisher) printWaiting(ctx context.Context, c *client.Client, waiting []client.Change) error {
	// Hundreds of updates can wait, and would hide the changes that need a look.
	var listed []client.Change
	updates := map[string]int{} // by key and zone
	for _, ch := range waiting {
		if isUpdate := strings.HasPrefix(ch.Author, "tsig:"); isUpdate && !a.Verbose && !a.JSON {
			updates[ch.Author+" in "+plural.FirstNames(ch.Zones, WaitNames)]++
		} else {
			listed = append(listed, ch)
		}
	}
	if err := addEdits(ctx, c, listed); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintJSON(listed)
	}
	if len(waiting) == 0 {
		a.Printf("No change is waiting.\n")
		return nil
	}
	a.Printf("Resuming publishes %s:\n", cmdutil.Count(len(waiting), "waiting change"))
	a.printChanges(ctx, c, listed)
	for _, source := range slices.Sorted(maps.Keys(updates)) {
		a.Printf("  %s by %s\n", cmdutil.Count(updates[source], "dynamic update"), source)
	}
	return nil
}

// printChanges lists changes with their edits, or with their zones if the edits are unknown.
func (a *Publisher) printChanges(ctx context.Context, c *client.Client, changes []client.Change) {
	for _, ch := range changes {
		a.Printf("  %s\n", changeHeading(&ch))
		if len(ch.Edits) == 0 {
			a.Printf("    in %s\n", plural.FirstNames(ch.Zones, WaitNames))
		}
		for _, line := range a.itemsOf(ctx, c, &ch) {
			a.Printf("    %s\n", line)
		}
	}
}
