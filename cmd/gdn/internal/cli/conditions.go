package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/inspect/describe"
)

// stateFlags are the filters of a list that shows publication and health.
type stateFlags struct{ client.StateFilter }

func (f *stateFlags) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.State, "state", "", "list only those whose publication is in this `STATE`: "+join(describe.PublicationStates))
	cmd.Flags().StringVar(&f.Health, "health", "", "list only those with this `HEALTH`: "+join(describe.HealthStates))
}

func (f *stateFlags) filters() bool { return f.State != "" || f.Health != "" }

// tolerate handles an error from reading the states. Without a filter, the saved objects can still be
// listed, for example by a control plane of an earlier release.
func (f *stateFlags) tolerate(a *app, err error) error {
	if err == nil || f.filters() {
		return err
	}
	a.warnOfMissingStates(err)
	return nil
}

func (a *app) warnOfMissingStates(err error) {
	if !a.json {
		a.notef("warning: could not read publication and health: %s\n", err.Error())
	}
}

// stateText formats a state for a table.
func stateText(state string) string { return cmp.Or(strings.ReplaceAll(state, "_", " "), "-") }

// noteCounts prints the totals of a list.
func (a *app) noteCounts(publication, health map[string]int) {
	if a.json || len(health) == 0 {
		return
	}
	text := func(states []string, counts map[string]int) string {
		var parts []string
		for _, state := range states {
			if counts[state] > 0 {
				parts = append(parts, fmt.Sprint(counts[state], " ", stateText(state)))
			}
		}
		return join(parts)
	}
	a.notef("publication: %s; health: %s\n", text(describe.PublicationStates, publication), text(describe.HealthStates, health))
}

// zoneCondition is what gdn zone list and gdn zone show add to a saved zone.
type zoneCondition struct {
	State      string                   `json:"state,omitempty"`
	Health     client.Health            `json:"health,omitzero"`
	Delegation client.DelegationSummary `json:"delegation,omitzero"`
}

// zoneConditions returns the conditions of the saved zones by name, and a page with the counts.
func zoneConditions(ctx context.Context, c *api.Client, f client.StateFilter) (byName map[string]zoneCondition, totals client.ZoneStatePage, err error) {
	states, err := collect(ctx, 0, func(ctx context.Context, o api.PageOptions) (*api.Page[client.ZoneState], error) {
		page, err := c.FindZones(ctx, f, o)
		if err != nil {
			return nil, err
		}
		totals = *page
		return &api.Page[client.ZoneState]{Items: page.Items, Next: page.Next}, nil
	})
	byName = map[string]zoneCondition{}
	for _, z := range states {
		if !z.Deleted {
			byName[z.Name] = zoneCondition{z.State, z.Health, z.Delegation}
		}
	}
	return byName, totals, err
}

// explained formats a state with its reason, if it has one.
func explained(state, reason string) string {
	return strings.TrimSuffix(stateText(state)+": "+reason, ": ")
}

// platformAttention returns what needs an operator, or nil for other callers and earlier releases.
func platformAttention(ctx context.Context, c *api.Client) (*client.Attention, error) {
	me, err := c.Whoami(ctx)
	if err != nil || !me.Operator || me.Scope != nil {
		return nil, err
	}
	attention, err := c.Attention(ctx)
	if !refusalOf(err).NothingHere() {
		return attention, err
	}
	// An earlier release may report it with the list of zones.
	page, err := c.FindAllZones(ctx, "", client.StateFilter{}, api.PageOptions{Limit: 1})
	switch {
	case refusalOf(err).NothingHere():
		return nil, nil
	case err != nil || page.HealthCounts == nil:
		return nil, err
	}
	return &page.Attention, nil
}

func (a *app) printAttention(all client.Attention, own string) {
	a.printf("platform   %s failing, %d waiting, %d unverified\n", count(all.Failing.Count, "zone"), all.Waiting.Count, all.Unverified.Count)
	for _, g := range describe.AttentionGroups(all) {
		for _, z := range g.Zones {
			reason := g.Reason(z)
			if z.Workspace == own && g.Name == "failing" {
				reason = "see above"
			}
			a.printf("  %-11s %s (%s): %s\n", g.Name, z.Name, cmp.Or(z.Workspace, "deleted workspace"), reason)
		}
		if more := g.Count - len(g.Zones); more > 0 {
			a.printf("  %-11s and %d more; the console's All zones page lists them\n", g.Name, more)
		}
	}
	if all.Failing.Count+all.Waiting.Count > 0 {
		a.printf("  gdn status --zone ZONE shows the details\n")
	}
	a.printf("\n")
}
