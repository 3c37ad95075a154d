package zonecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

func (a *Commands) checkListCommand() *cobra.Command {
	var q client.CheckQuery
	cmd := a.JSONFlag(a.APICommand("list ZONE", "Run a zone's checks against the live version, and list the results", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			return a.listChecks(ctx, c, args[0], q)
		}))
	cmd.Long = `Have some nodes run a zone's checks against the live version, and list the results, failures first.

The list has the declared checks, each site's front page, the scripts and styles that those pages
name, and the URLs and DNS names that nodes have learned from clients. To declare an entry, copy its
CHECK column to gdn check add. An entry in parentheses has no such text form. A learned URL is not
requested: its result is what its last sampled client got. Each password and authentication service
is listed with what a stranger gets.

The exit code is 0 even if an entry fails, and 1 if no node could run the list. gdn doctor exits with
1 if a declared check fails.`
	cmd.Example = "  gdn check list example.com --host www.example.com"
	cmd.Flags().StringVar(&q.Host, "host", "", "only the entries of this `HOST` or DNS name")
	return cmd
}

func (a *Commands) listChecks(ctx context.Context, c *client.Client, zoneRef string, q client.CheckQuery) error {
	list, err := c.RunChecks(ctx, zoneRef, q)
	if err != nil {
		return err
	}
	if a.JSON || len(list.Items) > 0 {
		if err := a.PrintTable(checkTable(list), list); err != nil {
			return err
		}
	}
	if !a.JSON {
		a.noteUnlistedChecks(ctx, c, list, q)
	}
	if list.Unavailable != "" {
		return fmt.Errorf("the checks of %s did not run: %s", list.Zone, list.Message)
	}
	return nil
}

func checkTable(list *client.CheckList) *cmdutil.Table {
	t := &cmdutil.Table{Head: []string{"RESULT", "NODES", "SOURCE", "NAME", "CHECK", "DETAIL"}}
	for _, item := range list.Items {
		nodes := item.Ran
		if item.Failed > 0 {
			nodes = item.Failed
		}
		detail := item.Detail
		if item.Page != "" && item.Failed > 0 {
			detail = strings.TrimPrefix(detail+"; named by "+item.Page, "; ")
		}
		text := cmp.Or(item.Check, "("+item.Subject+")")
		t.Row(string(item.Result), fmt.Sprintf("%d/%d", nodes, item.Ran), string(item.Source), item.Name, text, detail)
	}
	return t
}

// noteUnlistedChecks says what the table leaves out.
func (a *Commands) noteUnlistedChecks(ctx context.Context, c *client.Client, list *client.CheckList, q client.CheckQuery) {
	for _, line := range publishcmd.MissingLines(list.Missing) {
		a.Notef("warning: %s\n", line)
	}
	if list.Unavailable != "" {
		return
	}
	if len(list.Items) == 0 {
		a.Notef("The list has no entries; gdn check add declares one.\n")
	}
	if list.Omitted > 0 {
		a.Notef("Only the first %d entries are shown; --host selects fewer.\n", len(list.Items))
	}
	if q.Host != "" { // the checks of other hosts would look unpublished
		return
	}
	saved, _, err := c.Settings(ctx, list.Zone)
	if err != nil { // the results stand without this note
		return
	}
	for _, item := range list.Items {
		if item.Source == evidence.SourceDeclared {
			delete(saved.Checks, item.Name)
		}
	}
	if len(saved.Checks) > 0 {
		a.Notef("Saved, but not live yet: %s\n", cmdutil.Join(slices.Sorted(maps.Keys(saved.Checks))))
	}
}
