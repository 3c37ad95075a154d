package zonecmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// purgeEvery is the longest polling interval for purge progress.
const purgeEvery = 250 * time.Millisecond

// purgeFlags are the flags of gdn purge.
type purgeFlags struct {
	urls, prefixes, tags []string
	all, wait            bool
	timeout              time.Duration
}

func (a *Commands) PurgeCommand() *cobra.Command {
	var f purgeFlags
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "purge ZONE",
		Short: "Purge a zone's cached responses on every node",
		Long: `Purge a zone's cached responses on every node. Select the responses with one of these flags:

  --url URL        one URL, including its query: https://www.example.com/a?b=c
  --prefix PREFIX  a host and path prefix, with any scheme and query: www.example.com/img/
  --tag TAG        responses with this tag in the origin's Cache-Tag header
  --all            the whole zone

You can repeat --url, --prefix or --tag up to 100 times.

A purge does not change the configuration and needs no gdn apply. Nodes apply it within seconds, and
offline nodes apply it when they reconnect. Matching origin responses that are already in flight
are not cached.

With --wait, the command returns once every caching node has applied the purge, or fails when the
timeout expires. It skips absent nodes, and names them. Progress is shown on a terminal.`,
		Example: `  gdn purge example.com --url https://www.example.com/logo.svg --wait
  gdn purge example.com --prefix www.example.com/img/ --prefix example.com/img/
  gdn purge example.com --tag product-42
  gdn purge list example.com`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := f.purge(cmd)
			if err != nil {
				return err
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			made, err := c.Purge(cmd.Context(), args[0], p)
			if err != nil {
				return err
			}
			if !a.JSON {
				a.Printf("✓ purged %s of %s\n", purgeSubject(made), args[0])
				if !f.wait {
					a.Printf("  nodes apply the purge within seconds; gdn purge list %s shows progress\n", args[0])
				}
			}
			if f.wait {
				if made, err = a.waitForPurge(cmd.Context(), c, args[0], made, f.timeout); err != nil {
					return err
				}
			}
			if a.JSON {
				return a.PrintJSON(made)
			}
			return nil
		},
	})
	flags := cmd.Flags()
	// StringSliceVar would split URLs that contain commas.
	flags.StringArrayVar(&f.urls, "url", nil, "purge responses for `URL` (repeatable)")
	flags.StringArrayVar(&f.prefixes, "prefix", nil, "purge responses whose host and path start with `PREFIX` (repeatable)")
	flags.StringArrayVar(&f.tags, "tag", nil, "purge responses with `TAG` in their Cache-Tag header (repeatable)")
	flags.BoolVar(&f.all, "all", false, "purge the whole zone")
	flags.BoolVar(&f.wait, "wait", false, "wait until the nodes have applied the purge")
	flags.Var(cmdutil.DurationFlag(&f.timeout, time.Minute), "timeout", "time limit for --wait")
	cmd.AddCommand(a.purgeListCommand())
	a.WithZoneHint(cmd)
	return cmd
}

// purge builds the request from the flags, which must select exactly one kind of purge.
func (f *purgeFlags) purge(cmd *cobra.Command) (client.NewPurge, error) {
	var asked []client.NewPurge
	for _, one := range []client.NewPurge{{Kind: "url", Values: f.urls}, {Kind: "prefix", Values: f.prefixes}, {Kind: "tag", Values: f.tags}} {
		if len(one.Values) > 0 {
			asked = append(asked, one)
		}
	}
	if f.all {
		asked = append(asked, client.NewPurge{Kind: "all"})
	}
	if len(asked) != 1 {
		return client.NewPurge{}, cmdutil.Usagef(cmd, "specify exactly one of --url, --prefix, --tag and --all")
	}
	return asked[0], nil
}

// purgeSubject returns a short description of a purge's target.
func purgeSubject(p *client.Purge) string {
	noun := map[string]string{"url": "URL", "prefix": "prefix", "tag": "tag"}[p.Kind]
	switch {
	case p.Kind == "all":
		return "everything"
	case p.Kind == "prefix" && len(p.Values) > 1:
		return fmt.Sprintf("%d prefixes", len(p.Values))
	case len(p.Values) == 1:
		return noun + " " + p.Values[0]
	}
	return cmdutil.Count(len(p.Values), noun)
}

// waitForPurge polls until all expected nodes have applied p.
func (a *Commands) waitForPurge(ctx context.Context, c *client.Client, zone string, p *client.Purge, timeout time.Duration) (*client.Purge, error) {
	began := time.Now()
	deadline, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	asked := began
	for {
		if p.Done == p.Nodes {
			a.WaitProgress("")
			a.Notef("%s\n", purgeDone(p))
			a.NoteAbsent(p.Absent)
			return p, nil
		}
		a.WaitProgress(purgeLine(p, time.Since(began)))
		select {
		case <-publishcmd.NextPoll(began, asked, purgeEvery):
		case <-deadline.Done():
			a.WaitProgress("")
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			who := ""
			if len(p.Waiting) > 0 {
				who = ": " + cmdutil.Join(p.Waiting)
				if more := p.Nodes - p.Done - len(p.Waiting); more > 0 {
					who += fmt.Sprintf(" and %d more", more)
				}
			}
			return nil, cmdutil.Hint(fmt.Errorf("timed out after %s: %d of %s have not applied the purge%s", timeout, p.Nodes-p.Done, cmdutil.Count(p.Nodes, "node"), who),
				"the purge is still in effect; offline nodes apply it when they reconnect")
		}
		asked = time.Now()
		// Retry failed requests until the timeout.
		if now, err := c.PurgeByID(deadline, zone, p.ID); err == nil {
			p = now
		}
	}
}

func purgeDone(p *client.Purge) string {
	line := fmt.Sprintf("✓ purge applied by %s", cmdutil.Count(p.Done, "node"))
	switch {
	case p.Nodes == 0 && p.Silent == 0:
		line = "✓ no node has a cache enabled"
	case p.Silent > 0:
		line += fmt.Sprintf("; nodes that will apply it when they return: %d", p.Silent)
	}
	return line
}

// purgeLine formats the progress line.
func purgeLine(p *client.Purge, took time.Duration) string {
	line := fmt.Sprintf("%d of %s  %ds", p.Done, cmdutil.Count(p.Nodes, "node"), int(took.Seconds()))
	if n := len(p.Waiting); n > 0 {
		line += "  waiting for " + safetext.Terminal(strings.Join(p.Waiting[:min(publishcmd.WaitNames, n)], ", "))
		if more := p.Nodes - p.Done - publishcmd.WaitNames; more > 0 {
			line += fmt.Sprintf(" and %d more", more)
		}
	}
	return line
}

func (a *Commands) purgeListCommand() *cobra.Command {
	var limit int
	cmd := a.JSONFlag(&cobra.Command{
		Use:   "list ZONE",
		Short: "List a zone's purges from the last week and their progress",
		Long: `List a zone's purges from the last week, newest first.

DONE is "2/3" when two of three expected nodes have applied the purge. SILENT counts absent nodes
that have not. They apply the purge when they reconnect.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			all, err := cmdutil.Collect(cmd.Context(), limit, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Purge], error) {
				return c.Purges(ctx, args[0], o)
			})
			if err != nil {
				return err
			}
			t := &cmdutil.Table{Head: []string{"AT", "WHAT", "BY", "DONE", "SILENT"}}
			for i := range all {
				p := &all[i]
				silent := ""
				if p.Silent > 0 {
					silent = fmt.Sprint(p.Silent)
				}
				t.Row(cmdutil.Moment(p.At), purgeSubject(p), p.By, fmt.Sprintf("%d/%d", p.Done, p.Nodes), silent)
			}
			return a.PrintTable(t, all)
		},
	})
	cmd.Flags().IntVar(&limit, "limit", 20, "list at most `N` purges, or 0 for all")
	return cmd
}
