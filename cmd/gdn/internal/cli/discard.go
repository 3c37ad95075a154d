package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

func (a *app) discardCommand() *cobra.Command {
	var r api.DiscardRequest
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "discard ZONE",
		Short: "Reset a zone's saved configuration to the live version",
		Long: `Reset a zone's saved configuration to the live version, and print the edits. This also brings
back a deleted zone that is still live. Edits that are on trial stay saved. The discarded edits
cannot be recovered.`,
		Args: args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.restoreZone(args[0], "", func(c *api.Client) (*api.RestoreResult, error) {
				return c.Discard(cmd.Context(), args[0], r)
			})
		},
	})
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "print the edits without saving them")
	a.itemsFlag(cmd)
	return cmd
}

func (a *app) zoneRestoreCommand() *cobra.Command {
	var r api.RestoreRequest
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "restore NAME --version N",
		Short: "Load a zone from an earlier version",
		Long: `Replace a zone's saved configuration with an earlier version, and print the edits. A deleted zone
is created again. Nothing is published until the next apply.`,
		Args: args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.Version == 0 {
				return usagef(cmd, "%s needs --version N; gdn history --zone NAME lists the versions", cmd.CommandPath())
			}
			return a.restoreZone(args[0], "; "+nextApply, func(c *api.Client) (*api.RestoreResult, error) {
				return c.RestoreZone(cmd.Context(), args[0], r)
			})
		},
	})
	versionFlag(cmd, &r.Version, "load version `N`")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "print the edits without saving them")
	a.itemsFlag(cmd)
	return cmd
}

func (a *app) restoreZone(name, advice string, send func(*api.Client) (*api.RestoreResult, error)) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	res, err := send(c)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(res)
	}
	a.printEdits(res)
	switch {
	case len(res.Zones) == 0 && len(res.Notes) > 0: // a note says how the zone differs
		a.printf("No edits.\n")
	case len(res.Zones) == 0:
		a.printf("No edits. The saved zone matches version %d.\n", res.Version)
	case res.Saved:
		a.printf("\n✓ reset %s to version %d%s\n", name, res.Version, advice)
	default:
		a.notef("dry run: nothing was changed\n")
	}
	return nil
}

func (a *app) printEdits(res *api.RestoreResult) {
	for _, z := range res.Zones {
		a.write(a.paintPlan(safetext.TerminalLines(formatEdits(a.bySite(z)))))
	}
	for _, note := range res.Notes {
		a.notef("note: %s\n", note)
	}
}

// readZoneAt returns a zone of a published version, or the saved zone if version is 0.
func (a *app) readZoneAt(ctx context.Context, c *api.Client, name string, version uint64) (*gitops.Zone, error) {
	if version == 0 {
		return a.readZone(ctx, c, name)
	}
	z, note, err := publishedZone(ctx, c, name, version)
	if note != "" {
		a.notef("note: %s\n", note)
	}
	return z, err
}

// publishedZone returns a zone of a published version. note names the details that the version lacks.
func publishedZone(ctx context.Context, c *api.Client, name string, version uint64) (_ *gitops.Zone, note string, _ error) {
	published, err := c.ZoneAt(ctx, name, version)
	if err != nil {
		return nil, "", err
	}
	var r gitops.Reader
	r.AddJSON(name, published.Document)
	zones, problems := r.Zones()
	if len(problems) > 0 {
		return nil, "", fmt.Errorf("invalid zone from the control plane: %s", problems[0].Message)
	}
	return zones[0], published.Note, nil
}
