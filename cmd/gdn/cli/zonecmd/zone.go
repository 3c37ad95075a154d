// Package zonecmd has the commands for a zone and its parts other than sites, such as records,
// rules, pools, certificates and functions.
package zonecmd

import (
	"bytes"
	"context"
	"os"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
)

// Commands builds and runs the commands of this package.
type Commands struct{ *publishcmd.Publisher }

func (a *Commands) ZoneCommand() *cobra.Command {
	create := a.JSONFlag(&cobra.Command{
		Use:   "create NAME",
		Short: "Create a zone, with the platform's name servers if it has any",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			z, err := c.CreateZone(cmd.Context(), client.NewZone{Name: args[0]})
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(z)
			}
			a.Printf("created zone %s (%s)\n", z.Name, z.ID)
			if !a.NoteUnverified(cmd.Context(), c, z.Name) && a.StderrIsTerminal {
				a.Notef("next: add records and publish them; gdn doctor %s then shows the name servers to set\n", z.Name)
			}
			return nil
		},
	})
	show := a.JSONFlag(&cobra.Command{
		Use:   "show NAME",
		Short: "Show a summary of a zone's contents",
		Args:  cmdutil.Args(1, 1),
		RunE:  a.showZone,
	})
	var accepted []string
	remove := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a zone and everything in it (alias: rm)",
		Long: `Delete a zone and everything in it (alias: rm). Nodes serve it until the next apply.

Unpublished edits cannot be recovered, so deleting those of a colleague needs consent.`,
		Args: cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
			if err != nil {
				return err
			}
			signing, unknown := c.DNSSEC(cmd.Context(), args[0])
			send := func(accepted []string) error { return c.DeleteZoneAccepting(cmd.Context(), args[0], accepted) }
			if err := a.SendWithConsent(cmd.Context(), accepted, send, nil); err != nil {
				return err
			}
			a.Printf("deleted zone %s; %s\n", args[0], a.NotLive(args[0]))
			if unknown == nil && len(signing.Keys) > 0 {
				a.Notef("warning: the zone is signed; remove its DS record at the registrar before you move the domain elsewhere\n")
			}
			return nil
		},
	}
	publishcmd.AcceptFlag(remove, &accepted, publishcmd.AcceptHelp)
	cmd := cmdutil.Group("zone", "Manage zones and zone files", create, a.zoneListCommand(), show, remove, a.ZoneRestoreCommand(), a.importCommand(), a.verifyCommand(), a.exportCommand(),
		a.consentCommand(), a.serialCommand(), a.delegationCommand())
	cmd.AddCommand(a.claimCommands()...)
	return cmd
}

// listedZone is the JSON form of a zone in gdn zone list.
type listedZone struct {
	client.Zone
	publishcmd.ZoneCondition
}

func (a *Commands) zoneListCommand() *cobra.Command {
	var flags publishcmd.StateFlags
	cmd := a.JSONFlag(a.APICommand("list", "List the workspace's zones", 0, func(ctx context.Context, c *client.Client, _ []string) error {
		zones, err := cmdutil.Collect(ctx, 0, c.Zones)
		if err != nil {
			return err
		}
		conditions, totals, err := publishcmd.ZoneConditions(ctx, c, flags.StateFilter)
		if err := flags.Tolerate(a.Publisher, err); err != nil {
			return err
		}
		t := &cmdutil.Table{Head: []string{"NAME", "RECORDS", "ID", "CREATED", "PUBLICATION", "HEALTH", "DELEGATION"}}
		listed := []listedZone{}
		for _, z := range zones {
			is, matches := conditions[z.Name]
			if flags.Filters() && !matches {
				continue
			}
			listed = append(listed, listedZone{z, is})
			t.Row(z.Name, strconv.Itoa(z.Records), z.ID, cmdutil.Moment(z.CreatedAt), publishcmd.StateText(is.State), publishcmd.StateText(is.Health.State), publishcmd.StateText(is.Delegation.State))
		}
		if err := a.PrintTable(t, listed); err != nil {
			return err
		}
		a.NoteCounts(totals.Counts, totals.HealthCounts)
		return nil
	}))
	flags.Register(cmd)
	return cmd
}

// zoneSummary is the output of gdn zone show.
type zoneSummary struct {
	*client.Zone
	publishcmd.ZoneCondition
	Rulesets      []string `json:"rulesets"`
	Lists         []string `json:"lists"`
	Pools         []string `json:"pools"`
	LoadBalancers []string `json:"load_balancers"`
	TLSHosts      []string `json:"tls_hosts"`
	Functions     []string `json:"functions"`
}

func (a *Commands) showZone(cmd *cobra.Command, args []string) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	ctx, name := cmd.Context(), args[0]
	z, err := c.Zone(ctx, name)
	if err != nil {
		return err
	}
	conditions, _, err := publishcmd.ZoneConditions(ctx, c, client.StateFilter{Search: z.Name})
	if err != nil {
		a.WarnOfMissingStates(err)
	}
	s := zoneSummary{Zone: z, ZoneCondition: conditions[z.Name]}
	for _, kind := range []struct {
		into *[]string
		read func() ([]string, error)
	}{
		{&s.Rulesets, func() ([]string, error) { return publishcmd.Names(ctx, name, c.Rulesets) }},
		{&s.Lists, func() ([]string, error) { return publishcmd.Names(ctx, name, c.Lists) }},
		{&s.Pools, func() ([]string, error) { return publishcmd.Names(ctx, name, c.Pools) }},
		{&s.LoadBalancers, func() ([]string, error) { return publishcmd.Names(ctx, name, c.LoadBalancers) }},
		{&s.TLSHosts, func() ([]string, error) { return publishcmd.Names(ctx, name, c.TLSHosts) }},
		{&s.Functions, func() ([]string, error) { return publishcmd.Names(ctx, name, c.Functions) }},
	} {
		if *kind.into, err = kind.read(); err != nil {
			return err
		}
	}
	t := &cmdutil.Table{Head: []string{"zone", z.Name}}
	t.Row("id", z.ID)
	t.Row("created", cmdutil.Moment(z.CreatedAt))
	t.Row("records", strconv.Itoa(z.Records))
	t.Row("rulesets", cmdutil.Join(s.Rulesets))
	t.Row("lists", cmdutil.Join(s.Lists))
	t.Row("pools", cmdutil.Join(s.Pools))
	t.Row("balancers", cmdutil.Join(s.LoadBalancers))
	t.Row("tls hosts", cmdutil.Join(s.TLSHosts))
	t.Row("functions", cmdutil.Join(s.Functions))
	t.Row("publication", publishcmd.StateText(s.State))
	t.Row("health", publishcmd.Explained(s.Health.State, s.Health.Reason))
	t.Row("delegation", publishcmd.Explained(s.Delegation.State, s.Delegation.Reason))
	return a.PrintTable(t, s)
}

func (a *Commands) exportCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "export NAME",
		Short: "Export a zone's records as a zone file (RFC 1035)",
		Args:  cmdutil.Args(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := a.Client()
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
