package cli

import (
	"bytes"
	"context"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/api/client"
)

func (a *app) zoneCommand() *cobra.Command {
	create := a.jsonFlag(&cobra.Command{
		Use:   "create NAME",
		Short: "Create a zone, with the platform's name servers if it has any",
		Args:  args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			z, err := c.CreateZone(cmd.Context(), api.NewZone{Name: args[0]})
			if err != nil {
				return err
			}
			if a.json {
				return a.printJSON(z)
			}
			a.printf("created zone %s (%s)\n", z.Name, z.ID)
			if !a.noteUnverified(cmd.Context(), c, z.Name) && a.StderrIsTerminal {
				a.notef("next: add records and publish them; gdn doctor %s then shows the name servers to set\n", z.Name)
			}
			return nil
		},
	})
	show := a.jsonFlag(&cobra.Command{
		Use:   "show NAME",
		Short: "Show a summary of a zone's contents",
		Args:  args(1, 1),
		RunE:  a.showZone,
	})
	remove := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a zone and everything in it (alias: rm)",
		Args:  args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			signing, unknown := c.DNSSEC(cmd.Context(), args[0]) // an older control plane signs no zone
			if err := c.DeleteZone(cmd.Context(), args[0]); err != nil {
				return err
			}
			a.printf("deleted zone %s; %s\n", args[0], nextApply)
			if unknown == nil && len(signing.Keys) > 0 {
				a.notef("warning: the zone is signed; remove its DS record at the registrar before you move the domain elsewhere\n")
			}
			return nil
		},
	}
	cmd := group("zone", "Manage zones and zone files", create, a.zoneListCommand(), show, remove, a.zoneRestoreCommand(), a.importCommand(), a.verifyCommand(), a.exportCommand(),
		a.consentCommand(), a.serialCommand(), a.delegationCommand())
	cmd.AddCommand(a.claimCommands()...)
	return cmd
}

// listedZone is the JSON form of a zone in gdn zone list.
type listedZone struct {
	api.Zone
	zoneCondition
}

func (a *app) zoneListCommand() *cobra.Command {
	var flags stateFlags
	cmd := a.jsonFlag(a.apiCommand("list", "List the workspace's zones", 0, func(ctx context.Context, c *api.Client, _ []string) error {
		zones, err := collect(ctx, 0, c.Zones)
		if err != nil {
			return err
		}
		conditions, totals, err := zoneConditions(ctx, c, flags.StateFilter)
		if err := flags.tolerate(a, err); err != nil {
			return err
		}
		t := &table{head: []string{"NAME", "RECORDS", "ID", "CREATED", "PUBLICATION", "HEALTH", "DELEGATION"}}
		listed := []listedZone{}
		for _, z := range zones {
			is, matches := conditions[z.Name]
			if flags.filters() && !matches {
				continue
			}
			listed = append(listed, listedZone{z, is})
			t.row(z.Name, strconv.Itoa(z.Records), z.ID, moment(z.CreatedAt), stateText(is.State), stateText(is.Health.State), stateText(is.Delegation.State))
		}
		if err := a.printTable(t, listed); err != nil {
			return err
		}
		a.noteCounts(totals.Counts, totals.HealthCounts)
		return nil
	}))
	flags.register(cmd)
	return cmd
}

// zoneSummary is the output of gdn zone show.
type zoneSummary struct {
	*api.Zone
	zoneCondition
	Rulesets      []string `json:"rulesets"`
	Lists         []string `json:"lists"`
	Pools         []string `json:"pools"`
	LoadBalancers []string `json:"load_balancers"`
	TLSHosts      []string `json:"tls_hosts"`
	Functions     []string `json:"functions"`
}

func (a *app) showZone(cmd *cobra.Command, args []string) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	ctx, name := cmd.Context(), args[0]
	z, err := c.Zone(ctx, name)
	if err != nil {
		return err
	}
	conditions, _, err := zoneConditions(ctx, c, client.StateFilter{Search: z.Name})
	if err != nil {
		a.warnOfMissingStates(err)
	}
	s := zoneSummary{Zone: z, zoneCondition: conditions[z.Name]}
	for _, kind := range []struct {
		into *[]string
		read func() ([]string, error)
	}{
		{&s.Rulesets, func() ([]string, error) { return names(ctx, name, c.Rulesets) }},
		{&s.Lists, func() ([]string, error) { return names(ctx, name, c.Lists) }},
		{&s.Pools, func() ([]string, error) { return names(ctx, name, c.Pools) }},
		{&s.LoadBalancers, func() ([]string, error) { return names(ctx, name, c.LoadBalancers) }},
		{&s.TLSHosts, func() ([]string, error) { return names(ctx, name, c.TLSHosts) }},
		{&s.Functions, func() ([]string, error) { return names(ctx, name, c.Functions) }},
	} {
		if *kind.into, err = kind.read(); err != nil {
			return err
		}
	}
	t := &table{head: []string{"zone", z.Name}}
	t.row("id", z.ID)
	t.row("created", moment(z.CreatedAt))
	t.row("records", strconv.Itoa(z.Records))
	t.row("rulesets", join(s.Rulesets))
	t.row("lists", join(s.Lists))
	t.row("pools", join(s.Pools))
	t.row("balancers", join(s.LoadBalancers))
	t.row("tls hosts", join(s.TLSHosts))
	t.row("functions", join(s.Functions))
	t.row("publication", stateText(s.State))
	t.row("health", explained(s.Health.State, s.Health.Reason))
	t.row("delegation", explained(s.Delegation.State, s.Delegation.Reason))
	return a.printTable(t, s)
}

func (a *app) exportCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "export NAME",
		Short: "Export a zone's records as a zone file (RFC 1035)",
		Args:  args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			if output == "" || output == "-" {
				return c.ExportZone(cmd.Context(), a.Stdout, args[0])
			}
			// Download everything before writing. A truncated file would look like a valid, smaller
			// zone.
			var text bytes.Buffer
			if err := c.ExportZone(cmd.Context(), &text, args[0]); err != nil {
				return err
			}
			return os.WriteFile(output, text.Bytes(), 0o644)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "write to `FILE`")
	return cmd
}
