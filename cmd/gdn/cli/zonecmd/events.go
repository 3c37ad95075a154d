package zonecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/events"
)

const eventPollInterval = time.Second

func (a *Commands) EventsCommand() *cobra.Command {
	var q client.EventQuery
	var follow bool
	cmd := a.JSONFlag(a.APICommand("events {ZONE | HOST}", "List a zone's recent blocked, limited, logged and failed requests", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			show := a.listEvents
			if follow {
				show = a.followEvents
			}
			err := show(ctx, c, args[0], q)
			host, enclosing := publishcmd.ZoneOfMistakenHost(ctx, c, err, args[0])
			if enclosing.IsZero() {
				return err
			}
			q.Host = cmp.Or(q.Host, host.String())
			return show(ctx, c, enclosing.String(), q)
		}))
	cmd.Long = `List a zone's recent blocked, limited, logged and failed requests, newest first, with the deciding
rule or the error. Events appear within about 3 seconds and expire after 24 hours.

Nodes sample events during a flood. A search by --id names the rule even if its event was sampled
out. With --follow, events are printed oldest first, and --json prints one on each line.`
	cmd.Example = `  gdn events example.com --id 6b2f1a3c9e4d7b805c1f22e0a97d4c13
  gdn events example.com --rule custom/2 --follow`
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if q.Kind != "" && !slices.Contains(events.Kinds(), events.Kind(q.Kind)) {
			return cmdutil.Usagef(cmd, "--kind %q: use blocked, limited, rejected, logged or failed", q.Kind)
		}
		if q.Limit < 1 || q.Limit > events.MaxStored {
			return cmdutil.Usagef(cmd, "--limit %d: use a number from 1 to %d", q.Limit, events.MaxStored)
		}
		return nil
	}
	cmd.Flags().StringVar(&q.ID, "id", "", "only the request with this `ID`, from an error page or X-Guardyn-Request-Id")
	cmd.Flags().StringVar(&q.Host, "host", "", "only requests for this `HOST`")
	cmd.Flags().StringVar(&q.Rule, "rule", "", "only events of this `RULE`, written as its phase and number, such as custom/2")
	cmd.Flags().StringVar(&q.Kind, "kind", "", "only events of this `KIND`: blocked, limited, rejected, logged or failed")
	cmd.Flags().IntVar(&q.Limit, "limit", 50, "list at most `N` earlier events")
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "print new events until interrupted")
	return cmd
}

func (a *Commands) listEvents(ctx context.Context, c *client.Client, zone string, q client.EventQuery) error {
	found, err := c.RequestEvents(ctx, zone, q)
	if err != nil {
		return err
	}
	t := &cmdutil.Table{Head: []string{"TIME", "ID", "KIND", "STATUS", "CLIENT", "REQUEST", "CAUSE"}}
	if found.Inferred != nil {
		t.Row(eventCells(*found.Inferred)...)
	}
	for _, e := range found.Items {
		t.Row(eventCells(e)...)
	}
	if a.JSON || len(t.Rows) > 0 {
		if err := a.PrintTable(t, found); err != nil || a.JSON {
			return err
		}
	}
	switch {
	case found.Inferred != nil:
		a.Notef("The details of this request are not stored. Its ID names the time and the rule.\n")
	case len(t.Rows) == 0 && q.ID != "":
		a.Notef("No event of %s has this ID. It may belong to another zone, or have expired or been sampled out.\n", zone)
	case len(t.Rows) == 0:
		a.Notef("No events of %s match in the last 24 hours.\n", zone)
	case found.More:
		a.Notef("There are older events; raise --limit to see them.\n")
	}
	a.noteMissingEvents(zone, found)
	return nil
}

func (a *Commands) noteMissingEvents(zone string, found *client.RequestEvents) {
	if found.OptedOut {
		a.Notef("The zone has opted out of events; to record them, run gdn settings set %s no_events=off --now\n", zone)
	}
	if found.SampledOut > 0 {
		a.Notef("Sampled out in the last hour: %d\n", found.SampledOut)
	}
}

// followEvents prints events until ctx is done. Once it has started, it waits for a control plane
// that is unavailable.
func (a *Commands) followEvents(ctx context.Context, c *client.Client, zone string, q client.EventQuery) error {
	type identity struct{ id, kind, rule string }
	var seen map[identity]bool // in the last response, which the next one overlaps
	show, failing := q.Limit, false
	for q.Limit = events.MaxStored; seen == nil || wait.Sleep(ctx, eventPollInterval); {
		found, err := c.RequestEvents(ctx, zone, q)
		if e, ok := errors.AsType[*client.Error](err); err != nil && (seen == nil || ok && e.Status < 500 && e.Status != http.StatusTooManyRequests) {
			return err
		}
		if err != nil && !failing && ctx.Err() == nil {
			a.Notef("retrying: %s\n", err.Error())
		}
		if failing = err != nil; failing {
			continue
		}
		if seen == nil {
			a.noteMissingEvents(zone, found)
			if found.Inferred != nil {
				a.printEvent(*found.Inferred)
			}
		}
		now := map[identity]bool{}
		for i, e := range slices.Backward(found.Items) {
			k := identity{e.ID, string(e.Kind), e.Rule.Key}
			if now[k] = true; i < show && !seen[k] {
				a.printEvent(e)
			}
		}
		seen, show, q.Since = now, q.Limit, found.NextSince
	}
	return nil
}

func (a *Commands) printEvent(e client.RequestEvent) {
	if a.JSON {
		a.PrintJSONLine(e)
		return
	}
	a.Printf("%s\n", strings.Join(slices.DeleteFunc(eventCells(e), func(cell string) bool { return cell == "" }), "  "))
}

func eventCells(e client.RequestEvent) []string {
	status := ""
	if e.Status != 0 {
		status = strconv.Itoa(e.Status)
	}
	var cause []string
	switch r := e.Rule; {
	case r.Number > 0:
		cause = append(cause, fmt.Sprintf("rule %s/%d (%s)", r.Phase, r.Number, cmp.Or(r.Description, r.Expression)))
	case r.Key != "":
		cause = append(cause, fmt.Sprintf("a %s rule in %s that has since been changed or deleted", r.Action, r.Phase))
	}
	if e.Origin != "" {
		cause = append(cause, "origin "+e.Origin)
	}
	if e.Reason != "" {
		cause = append(cause, e.Reason)
	}
	return []string{cmdutil.Moment(e.Time), e.ID, string(e.Kind), status, e.Client, strings.TrimSpace(e.Method + " " + e.Host + e.Path), strings.Join(cause, ": ")}
}

// matchNotes returns a function that lists the match counts of a phase's rules. It lists none if the
// control plane cannot supply them.
func matchNotes(ctx context.Context, c *client.Client, zone string) func(string, client.Ruleset) string {
	byPhase := map[string][]string{}
	if counts, err := c.RequestCounts(ctx, zone); err == nil {
		for _, m := range counts.Rules {
			byPhase[string(m.Rule.Phase)] = append(byPhase[string(m.Rule.Phase)], fmt.Sprintf("%d for rule %d", m.Matches, m.Rule.Number))
		}
	}
	return func(phase string, _ client.Ruleset) string {
		if byPhase[phase] == nil {
			return ""
		}
		return "matches in the last hour: " + cmdutil.Join(byPhase[phase])
	}
}
