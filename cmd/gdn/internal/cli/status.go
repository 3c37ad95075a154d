package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
)

func (a *app) statusCommand() *cobra.Command {
	var zone string
	cmd := a.jsonFlag(&cobra.Command{
		Use:   "status",
		Short: "Show the live version and the state of each zone",
		Long: `Show the live version and the state of each zone, including edits that are queued or on trial.
The configuration counts as being served once every node has reported a version that contains the
last published edits. Until then, the output gives the number of nodes that have.

The output begins with what needs attention, each with its cause and a fix that you may use. It ends
with the live changes of the last day whose harm was accepted or overridden, each with its undo.

Each zone has a publication state, a health and a delegation. It is failing if an origin, alias,
certificate or function does not work, or if requests have been failing since a change. It is serving
only if the nodes were seen to serve it. A long list of zones is summarised. The exit code is 0 in each case.

An operator's status includes the zones of all workspaces that are failing, waiting or unverified.
It also shows the size and growth of the database.

On a server that is only a node, the command describes that node and its control plane.`,
		Args: args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if home, found := a.onlyNode(); found && zone == "" {
				return a.printNodeStatus(cmd.Context(), home)
			}
			defer a.noteClosedServer()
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
			accepted := a.readAccepted(cmd.Context(), c, zone)
			if a.json {
				return a.printJSON(struct {
					*api.ConfigStatus
					Platform *client.Attention      `json:"platform,omitzero"`
					Accepted []client.TimelineEntry `json:"accepted,omitempty"`
				}{s, platform, accepted.entries})
			}
			a.printStatus(cmd.Context(), c, s, platform, zone != "")
			a.printAccepted(accepted)
			return nil
		},
	})
	cmd.Flags().StringVar(&zone, "zone", "", "show only this `ZONE`; operators can name a zone of any workspace")
	return cmd
}

// printStatus prints what needs attention, then the live version, and then the zones. platform may be nil.
func (a *app) printStatus(ctx context.Context, c *api.Client, s *api.ConfigStatus, platform *client.Attention, oneZone bool) {
	// A control plane of an earlier release can omit these.
	s.Zones = cmp.Or(s.Zones, new(api.ZoneStates))
	s.Problems = cmp.Or(s.Problems, new(client.RuntimeProblems))

	a.printNeedsAttention(s, cmp.Or(platform, new(client.Attention)).Warnings, oneZone)
	if platform != nil && platform.OtherZones > 0 {
		a.printAttention(*platform, s.Workspace)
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
	a.printFreeze(ctx, c)
	a.printDatabase(s.Database)
	a.printCertificateSummary(s.Certificates, s.Problems.Items)
	a.printf("%s\n", statusSentence(s))
	if s.Delivery != nil {
		a.noteAbsent(s.Delivery.Absent)
	}
	a.printZoneStates(s.Zones, oneZone)
	if s.Reviews != nil {
		a.printWaitingReviews(*s.Reviews)
	}
	if n := s.Problems.Unreported; n > 0 {
		a.notef("the problems of %s are not fully known: they run an earlier release, or have too many to list\n", count(n, "node"))
	}
}

// statusSentence sums up the status.
func statusSentence(s *api.ConfigStatus) string {
	if s.HasUnpublishedChanges || s.NotServed != nil {
		return s.Message
	}
	if s.Zones.Counts["held"] > 0 {
		return "The other zones are published, but the held zones have problems and may not work as they are saved."
	}
	isUnsettled := func(z api.ZoneState) bool {
		return z.Progress != nil || slices.ContainsFunc(z.Warnings, describe.IsRegression)
	}
	onEveryNode := s.Live != nil && s.Delivery != nil && s.Delivery.Nodes > 0 && s.Delivery.Serving == s.Delivery.Nodes
	if onEveryNode && len(s.Problems.Items) == 0 && !slices.ContainsFunc(s.Zones.Items, isUnsettled) {
		return "Everything you have saved is live."
	}
	return s.Message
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
			a.notef("%-12s %s\n", stateText(z.State), zoneLabel(z))
			a.noteIndented("!", z.Problems)
			a.noteIndented("warning:", z.Warnings)
		}
	}
	if n := s.Counts["held"]; n > 0 && dryRun {
		return hint(fmt.Errorf("%s could not be published; nothing was changed", count(n, "zone")), "fix the problems in the files")
	}
	return nil
}

func (a *app) noteIndented(mark string, ofZone []api.Problem) {
	for _, p := range ofZone {
		p.Zone = ""
		a.notef("  %s %s\n", mark, p.String())
	}
}
