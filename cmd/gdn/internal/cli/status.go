package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

func (a *app) statusCommand() *cobra.Command {
	var zone string
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "status",
		Short: "Show the live version and the state of each zone",
		Long: `Show the live version and the state of each zone, including edits that are queued or on trial.
The configuration counts as being served once every node has reported a version that contains the
last published edits. Until then, the output gives the number of nodes that have.

Each zone has a publication state, a health and a delegation. It is failing if an origin, alias,
certificate or function does not work, or if requests have been failing since a change. The cause
and the fix are listed. It is serving only if the nodes were seen to serve it. The exit code is 0 in each case.

An operator's status begins with the zones of all workspaces that are failing, waiting or unverified.
It also shows the size and growth of the database.`,
		Args: args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			var s *api.ConfigStatus
			if zone == "" {
				s, err = c.Config(cmd.Context())
			} else {
				s, err = c.ZoneStatus(cmd.Context(), zone)
			}
			if err != nil {
				return err
			}
			var platform *client.Attention
			if zone == "" {
				if platform, err = platformAttention(cmd.Context(), c); err != nil {
					a.notef("warning: could not read the state of the platform: %s\n", err.Error())
				}
			}
			if a.json {
				return a.printJSON(struct {
					*api.ConfigStatus
					Platform *client.Attention `json:"platform,omitzero"`
				}{s, platform})
			}
			if platform != nil && describe.StartsWithPlatform(*platform) {
				a.printAttention(*platform)
			}
			a.printf("workspace  %s\n", s.Workspace)
			if l := s.Live; l != nil && l.Bytes == 0 { // details that concern other workspaces are hidden
				a.printf("live       version %d\n", l.Version)
			} else if l != nil {
				a.printf("live       version %d — %d zone(s), %d bytes, key %s\n", l.Version, l.Zones, l.Bytes, string(l.KeyID))
				a.printActivation(l)
			} else {
				a.printf("live       nothing was published yet\n")
			}
			a.printFreeze(cmd.Context(), c)
			a.printDatabase(s.Database)
			a.printCertificateSummary(s.Certificates)
			if !s.HasUnpublishedChanges && s.NotServed == nil && s.Zones != nil && s.Zones.Counts["held"] > 0 {
				s.Message = "The other zones are published, but the held zones have problems and may not work as they are saved."
			}
			a.printf("%s\n", s.Message)
			if s.NotServed != nil {
				for _, p := range s.NotServed.Problems {
					if p.Code == string(problem.HostFailed) && s.Problems != nil {
						continue // listed with the runtime problems
					}
					if p.Object != "" {
						p.Message = p.Object + ": " + p.Message
					}
					a.printf("  ! %s\n", p.Message)
				}
			}
			if s.Delivery != nil {
				a.noteAbsent(s.Delivery.Absent)
			}
			a.printZoneStates(s.Zones, zone != "")
			if s.Zones != nil {
				a.printUnconsented(s.Zones.Unconsented)
			}
			if p := s.Problems; p != nil {
				printProblems(a.printf, p, len(p.Items))
				if p.Silent > 0 {
					a.notef("warning: no contact with %d of %s; an operator can check that with gdn doctor\n", p.Silent, count(p.Silent+p.Nodes, "node"))
				}
				if p.Unreported > 0 {
					a.notef("the problems of %s are not fully known: they run an earlier release, or have too many to list\n", count(p.Unreported, "node"))
				}
			}
			return nil
		},
	})
	cmd.Flags().StringVar(&zone, "zone", "", "show only this `ZONE`; operators can name a zone of any workspace")
	return cmd
}

// printActivation prints when the live version was activated, and by whom.
func (a *app) printActivation(l *api.LiveVersion) {
	author := l.CreatedBy
	if l.Message != "" {
		author += ": " + l.Message
	}
	if !l.Reactivated {
		a.printf("           activated %s by %s\n", moment(l.ActivatedAt), author)
		return
	}
	if l.ReactivatedBy == "" {
		a.printf("           activated again %s\n", moment(l.ActivatedAt))
	} else {
		a.printf("           activated %s by %s\n", moment(l.ActivatedAt), l.ReactivatedBy)
	}
	a.printf("           created %s by %s\n", moment(l.CreatedAt), author)
}

// printFreeze says whether publishing is frozen. An older control plane has no freeze to report.
func (a *app) printFreeze(ctx context.Context, c *api.Client) {
	if f, err := c.Freeze(ctx); err == nil && f.Frozen {
		a.printf("frozen     since %s; an operator can run gdn change resume, or publish with --override REASON\n", moment(f.Since))
	}
}

// printDatabase prints the size, growth and retention of the database, unless d is nil.
func (a *app) printDatabase(d *client.DatabaseStatus) {
	if d == nil {
		return
	}
	growth := "growth not measured yet"
	if d.GrowthPerDay != nil {
		growth = fmt.Sprintf("%+.1f MB a day", float64(*d.GrowthPerDay)/1e6)
	}
	a.printf("database   %.1f MB, %s, retention %s\n", float64(d.Bytes)/1e6, growth, d.Retention)
	if d.Retention == "off" {
		a.printf("           old versions are never deleted; to limit them, run gdn cluster set retention=30d\n")
	}
}

// printZoneState prints a zone's state with its problems and warnings. It pads the name to width.
func printZoneState(printf func(string, ...any), z api.ZoneState, width int) {
	if z.Deleted {
		z.Name += " (deleted)"
	}
	if z.Health.State == "" { // after a sync, or from an earlier release
		printf("%-12s %s\n", stateText(z.State), z.Name)
	} else {
		name := fmt.Sprintf("%-*s", width, z.Name)
		printf("%-12s %s  health: %-7s  delegation: %s\n", stateText(z.State), name, z.Health.State, stateText(z.Delegation.State))
	}
	if p := z.Progress; p != nil {
		printf("  %s\n", safetext.Visible(describe.ZoneProgress(z)))
		if p.Change != "" {
			printf("  follow it with gdn change wait %s\n", p.Change)
		}
	}
	for _, p := range z.Problems {
		p.Zone = ""
		printf("  ! %s\n", p.String())
	}
	for _, p := range z.Warnings {
		p.Zone = ""
		printf("  warning: %s\n", p.String())
	}
}

func (a *app) printZoneStates(s *api.ZoneStates, withReasons bool) {
	if s == nil || len(s.Items) == 0 {
		return
	}
	a.printf("\n")
	width := 0
	for _, z := range s.Items {
		width = max(width, len(z.Name))
	}
	for _, z := range s.Items {
		printZoneState(a.printf, z, width)
		if h := z.Health; h.State == "failing" || (withReasons && h.Reason != "") {
			a.printf("  health: %s\n", h.Reason)
		}
		if d := z.Delegation; d.State == "partly_delegated" || (withReasons && d.Reason != "") {
			a.printf("  delegation: %s\n", d.Reason)
		}
	}
	omitted := -len(s.Items)
	for _, n := range s.Counts {
		omitted += n
	}
	if omitted > 0 {
		a.printf("and %d more; gdn status --zone ZONE shows any of them\n", omitted)
	}
}

// reportSyncStates prints the problems that zones have after a sync. It also prints the warnings of
// the zones that are edited, or of all in a dry run. A dry run fails if a zone would be held.
func (a *app) reportSyncStates(s *api.ZoneStates, edits []api.SyncZone, dryRun bool) error {
	if s == nil {
		return nil
	}
	edited := map[string]bool{}
	for _, z := range edits {
		edited[z.Zone] = true
	}
	for _, z := range s.Items {
		if !a.json && (len(z.Problems) > 0 || len(z.Warnings) > 0 && (dryRun || edited[z.Name])) {
			printZoneState(a.notef, z, 0)
		}
	}
	if n := s.Counts["held"]; n > 0 && dryRun {
		return hint(fmt.Errorf("%s could not be published; nothing was changed", count(n, "zone")), "fix the problems in the files")
	}
	return nil
}
