package fleetcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

func (a *Commands) StatusCommand() *cobra.Command {
	var zone string
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "status",
		Short: "Show the live version and the state of each zone",
		Long: `Show the live version and the state of each zone, including edits that are queued or on trial.
The configuration counts as being served once every node has reported a version that contains the
last published edits. Until then, the output gives the number of nodes that have.

The output begins with what needs attention, each with its cause and a fix that you may use. It ends
with the live changes of the last day whose harm was accepted or overridden, each with its undo.
A new password or sign-in does not count as harm.

Each zone has a publication state, a health and a delegation. It is failing if an origin, alias,
certificate or function does not work, or if requests have been failing since a change. It is serving
only if the nodes were seen to serve it. A long list of zones is summarised. The exit code is 0 in each case.

An operator's status includes the zones of all workspaces that are failing, waiting or unverified.
It also shows the size and growth of the database.

On a server that is only a node, the command describes that node and its control plane.`,
		Args: cmdutil.Args(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if home, found := a.OnlyNode(); found && zone == "" {
				return a.printNodeStatus(cmd.Context(), home)
			}
			defer a.Server.NoteClosedServer()
			c, err := a.Client()
			if err != nil {
				return err
			}
			var s *client.ConfigStatus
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
				if platform, err = publishcmd.PlatformAttention(cmd.Context(), c); err != nil {
					a.Notef("warning: could not read the state of the platform: %s\n", err.Error())
				}
			}
			accepted := a.readAccepted(cmd.Context(), c, zone)
			if a.JSON {
				return a.PrintJSON(struct {
					*client.ConfigStatus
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
func (a *Commands) printStatus(ctx context.Context, c *client.Client, s *client.ConfigStatus, platform *client.Attention, oneZone bool) {
	a.printNeedsAttention(s, cmp.Or(platform, new(client.Attention)).Warnings, oneZone)
	if platform != nil && platform.OtherZones > 0 {
		a.PrintAttention(*platform, s.Workspace)
	}
	a.Printf("workspace  %s\n", s.Workspace)
	if l := s.Live; l != nil && l.Bytes == 0 { // details that concern other workspaces are hidden
		a.Printf("live       version %d\n", l.Version)
	} else if l != nil {
		a.Printf("live       version %d — %d zone(s), %d bytes, key %s\n", l.Version, l.Zones, l.Bytes, string(l.KeyID))
		a.printActivation(l)
	} else {
		a.Printf("live       nothing was published yet\n")
	}
	a.printFreeze(ctx, c)
	a.printDatabase(s.Database)
	a.printCertificateSummary(s.Certificates, s.Problems.Items)
	a.Printf("%s\n", statusSentence(s))
	a.NoteAbsent(s.Delivery.Absent)
	a.printZoneStates(s.Zones, oneZone)
	if s.Reviews != nil {
		a.PrintWaitingReviews(*s.Reviews)
	}
	if n := s.Problems.Unreported; n > 0 {
		a.Notef("the problems of %s are not fully known: they run an earlier release, or have too many to list\n", cmdutil.Count(n, "node"))
	}
}

// statusSentence sums up the status.
func statusSentence(s *client.ConfigStatus) string {
	if s.HasUnpublishedChanges || s.NotServed != nil {
		return s.Message
	}
	if s.Zones.Counts["held"] > 0 {
		return "The other zones are published, but the held zones have problems and may not work as they are saved."
	}
	isUnsettled := func(z client.ZoneState) bool {
		return z.Progress != nil || slices.ContainsFunc(z.Warnings, describe.IsRegression)
	}
	onEveryNode := s.Live != nil && s.Delivery.Nodes > 0 && s.Delivery.Serving == s.Delivery.Nodes
	if onEveryNode && len(s.Problems.Items) == 0 && !slices.ContainsFunc(s.Zones.Items, isUnsettled) {
		return "Everything you have saved is live."
	}
	return s.Message
}

// printActivation prints when the live version was activated, and by whom.
func (a *Commands) printActivation(l *client.LiveVersion) {
	author := l.CreatedBy
	if l.Message != "" {
		author += ": " + l.Message
	}
	if !l.Reactivated {
		a.Printf("           activated %s by %s\n", cmdutil.Moment(l.ActivatedAt), author)
		return
	}
	if l.ReactivatedBy == "" {
		a.Printf("           activated again %s\n", cmdutil.Moment(l.ActivatedAt))
	} else {
		a.Printf("           activated %s by %s\n", cmdutil.Moment(l.ActivatedAt), l.ReactivatedBy)
	}
	a.Printf("           created %s by %s\n", cmdutil.Moment(l.CreatedAt), author)
}

// printFreeze says whether publishing is frozen.
func (a *Commands) printFreeze(ctx context.Context, c *client.Client) {
	if f, err := c.Freeze(ctx); err == nil && f.Frozen {
		a.Printf("frozen     since %s; an operator can run gdn change resume, or publish with --override REASON\n", cmdutil.Moment(f.Since))
	}
}

// printDatabase prints the size, growth and retention of the database, unless d is nil.
func (a *Commands) printDatabase(d *client.DatabaseStatus) {
	if d == nil {
		return
	}
	growth := "growth not measured yet"
	if d.GrowthPerDay != nil {
		growth = fmt.Sprintf("%+.1f MB a day", float64(*d.GrowthPerDay)/1e6)
	}
	a.Printf("database   %.1f MB, %s, retention %s\n", float64(d.Bytes)/1e6, growth, d.Retention)
	if d.Retention == "off" {
		a.Printf("           old versions are never deleted; to limit them, run gdn cluster set retention=30d\n")
	}
}

func (a *Commands) printCertificateSummary(s *client.CertificateSummary, printed []client.RuntimeProblem) {
	if s == nil {
		return
	}
	a.Printf("tls        %d of %s valid\n", s.Valid, cmdutil.Count(s.Total, "managed certificate"))
	for _, c := range s.Attention {
		hasProblem := slices.ContainsFunc(printed, func(p client.RuntimeProblem) bool {
			return problem.Kind(p.Kind) == problem.Certificate && slices.Contains(p.Hosts, c.Host)
		})
		if !hasProblem {
			a.Printf("           %s: %s\n", c.Host, publishcmd.DescribeCertificate(c))
		}
	}
	if more := s.Total - s.Valid - len(s.Attention); more > 0 {
		a.Printf("           and %d more; see gdn tls status\n", more)
	}
}
