package fleetcmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func (a *Commands) HistoryCommand() *cobra.Command {
	var limit int
	var zone, show string
	var entries bool
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "history",
		Short: "List the timeline of a zone, or all published versions",
		Long: "With --zone, list what happened to a zone, newest first: who changed what, and the outcome.\n" +
			"Each entry has an ID for --show and for gdn undo.\n\n" +
			"Without --zone, list the versions of the platform and their edits, which requires an operator.\n" +
			"* marks the live version, and gdn undo takes a version too.\n\n" +
			"Consecutive dynamic updates take one line, except with --json or --limit 0.",
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 0 {
				return cmdutil.Usagef(cmd, "--limit %d: use a positive number, or 0 for no limit", limit)
			}
			if entries && zone == "" {
				return cmdutil.Usagef(cmd, "--entries needs --zone ZONE")
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			switch {
			case show != "":
				return a.showEntry(cmd.Context(), c, zone, show)
			case zone != "" && a.JSON && !entries:
				return a.zoneVersions(cmd.Context(), c, zone, limit)
			case zone != "":
				return a.timeline(cmd.Context(), c, zone, limit)
			}
			versions, err := a.platformHistory(cmd.Context(), c, limit)
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"VERSION", "PARENT", "GENERATIONS", "CREATED", "ZONES", "BYTES", "KEY", "HASH", "BY", "SUMMARY", "MESSAGE"}}
			for at, e := range versions {
				hidesFolds := a.joinsRuns(limit) && zonedns.IsUpdateAuthor(e.CreatedBy) && at+1 < len(versions) && versions[at+1].Version < e.ParentVersion
				if hidesFolds {
					e.Message = fmt.Sprintf("only dynamic updates since v%d", versions[at+1].Version)
				}
				version := versionCell(e.Version, !e.ActivatedAt.IsZero(), !e.PrunedAt.IsZero())
				parent := ""
				if e.ParentVersion > 0 {
					parent = fmt.Sprintf("v%d", e.ParentVersion)
				}
				generations := make([]string, len(e.Generations))
				for i, g := range e.Generations {
					generations[i] = strconv.FormatUint(g, 10)
				}
				t.Row(version, parent, strings.Join(generations, ","), cmdutil.Moment(e.CreatedAt), strconv.Itoa(e.Zones),
					strconv.FormatInt(e.Bytes, 10), string(e.KeyID), fmt.Sprintf("%.12s", e.ContentHash), e.CreatedBy, e.Summary, e.Message)
			}
			return a.PrintTable(t, versions)
		},
	})
	cmd.Flags().IntVar(&limit, "limit", 20, "list at most `N` entries, or 0 for all")
	cmd.Flags().StringVar(&zone, "zone", "", "list the timeline of this `ZONE`")
	cmd.Flags().StringVar(&show, "show", "", "print the entry with this `ID`, and its diff")
	cmd.Flags().BoolVar(&entries, "entries", false, "with --zone and --json, print the timeline instead of the zone's versions")
	cmd.AddCommand(a.pruneCommand(), a.verifyHistoryCommand())
	return cmd
}

// joinsRuns reports whether a history shows consecutive dynamic updates as one line.
func (a *Commands) joinsRuns(limit int) bool { return !a.JSON && limit > 0 }

// platformHistory lists up to limit versions, or all for 0.
func (a *Commands) platformHistory(ctx context.Context, c *client.Client, limit int) ([]client.HistoryEntry, error) {
	list := c.HistoryWithSummaries
	if a.joinsRuns(limit) {
		list = c.HistoryInRuns
	}
	return cmdutil.Collect(ctx, limit, func(ctx context.Context, o client.PageOptions) (*client.Page[client.HistoryEntry], error) {
		if limit > 0 { // each summary costs the control plane time
			o.Limit = min(limit, o.Limit)
		}
		page, err := list(ctx, o)
		// A damaged version must not hide the list.
		if cmdutil.RefusalOf(err).Status != 0 {
			return c.History(ctx, o)
		}
		return page, err
	})
}

func versionCell(version uint64, live, pruned bool) string {
	text := fmt.Sprintf("v%d", version)
	if live {
		text += " *"
	}
	if pruned {
		text += " (pruned)"
	}
	return text
}
