package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/config/gitops"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// syncFlags are the flags of gdn sync.
type syncFlags struct {
	dir       string
	prune     bool
	yesDelete bool
	dryRun    bool
	recursive bool
	detailed  bool
}

func (a *app) syncCommand() *cobra.Command {
	var f syncFlags
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "sync -f {DIR|FILE}",
		Short: "Update zones to match a directory of YAML files",
		Long: `Update zones to match the files in DIR. Each *.yaml or *.yml file defines one zone, in the format
written by gdn export. Subdirectories are read too, except hidden ones. With -f FILE, only that
file's zone can change.

The command prints the changes, then saves them. Nothing is saved if any file is invalid. Removing
an object, or a record that has no replacement, requires --prune. Removing more than 30% of a zone's
records also requires --yes-delete. A zone without a file is deleted with --prune and otherwise
left alone.

With --dry-run, the command prints the changes without saving them. It still fails if a required
--prune or --yes-delete is missing. It also fails if a zone in the files could not be published.

All zones are saved in one transaction, so a sync saves everything or nothing. It fails if someone
else edits a zone after the changes were printed.

Saved changes are not live until you publish them with gdn apply --safe. Review them with gdn plan.`,
		Example: `  gdn sync -f zones --dry-run
  gdn sync -f zones --prune`,
		Args: args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if f.dir == "" {
				return usagef(cmd, "%s needs -f DIR", cmd.CommandPath())
			}
			wanted, err := readZones(f.dir, f.recursive, func(file string) { a.notef("note: skipped %s, which has no zone field\n", file) })
			if err != nil {
				return err
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			return a.sync(cmd.Context(), c, wanted, f)
		},
	})
	flags := cmd.Flags()
	flags.StringVarP(&f.dir, "file", "f", "", "`DIR` that contains the zone files, or one file")
	flags.BoolVar(&f.recursive, "recursive", true, "read subdirectories")
	flags.BoolVar(&f.detailed, "detailed-exitcode", false, "exit 2 when there are edits")
	flags.BoolVar(&f.prune, "prune", false, "delete records, objects and zones that are not in the files")
	flags.BoolVar(&f.yesDelete, "yes-delete", false, "allow --prune to delete more than 30% of a zone's records")
	flags.BoolVar(&f.dryRun, "dry-run", false, "print the changes without saving them")
	return cmd
}

// syncResult is the output of gdn sync --json.
type syncResult struct {
	Zones  []api.SyncZone  `json:"zones"`
	Synced bool            `json:"synced"`
	States *api.ZoneStates `json:"states,omitempty"`
}

func (a *app) sync(ctx context.Context, c *api.Client, wanted []*gitops.Zone, f syncFlags) error {
	request := api.SyncRequest{Prune: f.prune, YesDelete: f.yesDelete, KeepZones: isFile(f.dir)}
	for _, z := range wanted {
		document, err := z.Document(nil)
		if err != nil {
			return err
		}
		request.Files = append(request.Files, api.SyncFile{Name: z.Name.String(), JSON: document})
	}
	diff, err := c.SyncDiff(ctx, request)
	if err != nil {
		return explainSync(ctx, c, err)
	}
	edits := diff.Zones
	if !a.json {
		for _, z := range edits {
			a.write(a.paintPlan(safetext.TerminalLines(formatEdits(z))))
		}
	}
	if request.KeepZones {
		diff.Ignored = nil
	}
	for _, name := range diff.Ignored {
		a.notef("note: zone %s has no file and is left alone; --prune deletes it\n", name)
	}
	result := syncResult{Zones: edits, States: diff.States}
	// A dry run must fail here like a real sync, because pre-merge checks rely on its exit code.
	if err := cmp.Or(refuseSync(diff), a.reportSyncStates(diff.States, edits, f.dryRun)); err != nil {
		if a.json {
			return errors.Join(err, a.printJSON(result))
		}
		return err
	}
	if len(edits) > 0 && !f.dryRun {
		request.Expected = diff.Fingerprints
		saved, err := c.Sync(ctx, request)
		if err != nil {
			return explainSync(ctx, c, err)
		}
		for _, w := range saved.Warnings {
			if !a.json && diff.States == nil { // States has them
				a.notef("warning: %s\n", w.String())
			}
		}
		result.Synced = true
	}
	switch {
	case a.json:
		err = a.printJSON(result)
	case len(edits) == 0:
		a.printf("No edits. The zones match their files.\n")
	case f.dryRun:
		a.notef("dry run: nothing was changed\n")
	default:
		a.printf("\n✓ synced %s; %s\n", count(len(edits), "zone"), nextApply)
	}
	if err == nil && f.detailed && len(edits) > 0 {
		return exitCode(exitUsage)
	}
	return err
}

func (a *app) write(text string) { _, _ = io.WriteString(a.Stdout, text) }

// formatEdits formats a zone's edits in the style of a plan.
func formatEdits(z api.SyncZone) string {
	var b strings.Builder
	fmt.Fprintf(&b, "  %s %s", z.Sign, z.Zone)
	if z.Sign == gitops.Remove {
		fmt.Fprintf(&b, "  (%s)", count(z.Records, "record"))
	}
	b.WriteByte('\n')
	width := 10
	for _, e := range z.Edits {
		width = max(width, len(e.Object))
	}
	for _, e := range z.Edits {
		fmt.Fprintf(&b, "     %s %-*s %s\n", e.Sign, width, e.Object, e.Text)
	}
	return b.String()
}

// refuseSync returns an error if the edits require --prune or --yes-delete and the flag is missing.
func refuseSync(diff *api.SyncResult) error {
	if len(diff.NeedPrune) > 0 {
		return hint(fmt.Errorf("%w from %s; nothing was changed", gitops.ErrPruneRequired, join(diff.NeedPrune)),
			"review the lines marked -, then run gdn sync with --prune, or update the files with gdn export")
	}
	blocked := slices.Sorted(slices.Values(diff.NeedYesDelete))
	var lines []string
	for _, z := range diff.Zones {
		if _, found := slices.BinarySearch(blocked, z.Zone); found {
			lines = append(lines, fmt.Sprintf("  %s: %d of %s", z.Zone, z.Removed, count(z.Records, "record")))
		}
	}
	if lines == nil {
		return nil
	}
	return &lineErrors{
		summary: gitops.ErrMassRemoval.Error() + "; nothing was changed",
		lines:   lines,
		hint:    "check that the files are complete, then run gdn sync with --prune --yes-delete",
	}
}

// explainSync adds the fix to an error from a sync route.
func explainSync(ctx context.Context, c *api.Client, err error) error {
	problem, ok := errors.AsType[*api.Error](err)
	switch {
	case !ok:
	case problem.Status == http.StatusPreconditionFailed, problem.Code == "conflict":
		return hint(err, "run gdn sync again to recompute the changes")
	case problem.Status == http.StatusRequestEntityTooLarge:
		return hint(err, "sync fewer zones at a time without --prune, or raise the body limit of any proxy in front of the API")
	case problem.NothingHere():
		// The route is also hidden from tokens without a role, but those cannot list zones either.
		if _, err := c.Zones(ctx, api.PageOptions{Limit: 1}); err != nil {
			return err
		}
		return hint(errors.New("the control plane is too old for this version of gdn sync; nothing was changed"),
			"upgrade the control plane, or use the gdn binary that matches it")
	}
	return err
}
