package publishcmd

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// WithZoneHints makes the commands of a group name the enclosing zone when they are given a host in
// place of their first argument, the zone.
func (a *Publisher) WithZoneHints(group *cobra.Command) *cobra.Command {
	for _, cmd := range group.Commands() {
		a.WithZoneHint(cmd)
	}
	return group
}

// WithZoneHint is WithZoneHints for one command.
func (a *Publisher) WithZoneHint(cmd *cobra.Command) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if err == nil || len(args) == 0 {
			return err
		}
		c, clientErr := a.Client()
		if clientErr != nil {
			return err
		}
		host, enclosing := ZoneOfMistakenHost(cmd.Context(), c, err, args[0])
		if a.addsRecord() && hasSavedDeletion(cmd.Context(), c, host) {
			// Creating the zone again would replace all that is live with the one record.
			return cmdutil.Hint(err, "zone %s has a saved deletion that is unpublished; %s", host, a.wordWay(remedy.Discarding(host.String())))
		}
		if enclosing.IsZero() {
			return a.offerZone(cmd.Context(), c, host, err)
		}
		if cmd.Name() == "discard" && len(args) == 1 && !cmd.Flags().Changed("dry-run") {
			return cmdutil.Hint(err, "%s is not a zone; %s", host, a.Offer(remedy.DropDraft, remedy.DiscardCommand(enclosing.String(), host.String())))
		}
		return cmdutil.Hint(err, "%s is not a zone, but is in the zone %s; usage: %s", host, enclosing, cmd.UseLine())
	}
}

func (a *Publisher) addsRecord() bool {
	return a.Command.Parent().Name() == "record" && (a.Command.Name() == "add" || a.Command.Name() == "set")
}

// hasSavedDeletion reports whether the token's workspace has a zone that is deleted but still live. name may
// be zero. It ignores errors, because it only improves a hint.
func hasSavedDeletion(ctx context.Context, c *client.Client, name zone.Name) bool {
	if name.IsZero() {
		return false
	}
	status, err := c.ZoneStatus(ctx, name.String())
	if err != nil || status.Zones == nil {
		return false
	}
	// A zone that was created again is listed under its name too.
	if _, missing := c.Zone(ctx, name.String()); missing == nil {
		return false
	}
	me, err := c.Whoami(ctx)
	if err != nil || me.WorkspaceName != status.Workspace { // an operator sees every workspace
		return false
	}
	return slices.ContainsFunc(status.Zones.Items, func(z client.ZoneState) bool { return z.Deleted && z.Name == name.String() })
}

// offerZone adds a hint to the error of a command that adds a record to a missing zone. name may be zero.
func (a *Publisher) offerZone(ctx context.Context, c *client.Client, name zone.Name, err error) error {
	if !a.addsRecord() || name.IsZero() {
		return err
	}
	me, unknown := c.Whoami(ctx)
	if unknown != nil || me.Scope != nil { // the zone may be outside the scope
		return err
	}
	if _, missing := c.Zone(ctx, name.String()); missing == nil {
		return err
	}
	zones, _ := cmdutil.ZoneChoices(ctx, c) // they only improve the hint
	if near := strictyaml.Nearest(name.String(), zones); near != "" {
		return cmdutil.Hint(err, "workspace %s has no such zone; did you mean %s? Otherwise gdn zone create adds it", me.WorkspaceName, near)
	}
	create := a.Offer(remedy.CreateZone, remedy.Line("zone", "create", name.String()))
	return cmdutil.Hint(err, "workspace %s has no such zone, so check the name and the token; %s", me.WorkspaceName, remedy.Then(create, a.CommandWith(nil, nil)))
}

// ZoneOfMistakenHost returns the closest zone above a host, if err is the result of taking the host for
// a zone. Otherwise enclosing is zero.
func ZoneOfMistakenHost(ctx context.Context, c *client.Client, err error, given string) (host, enclosing zone.Name) {
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Status != http.StatusNotFound {
		return host, enclosing
	}
	host, _ = zone.ParseName(given) // zero if it is not a name
	for name := host; !name.IsZero(); name = name.Parent() {
		if _, missing := c.Zone(ctx, name.String()); missing != nil {
			continue
		}
		if name == host {
			break // something else was not found
		}
		return host, name
	}
	return host, enclosing
}

func ProofRecord(p *client.Proof) string { return p.Name + ` TXT "` + p.Text + `"` }

// NoteUnverified tells the creator of a zone how to verify it, and reports whether that is needed.
// It ignores errors, because gdn status repeats the advice.
func (a *Publisher) NoteUnverified(ctx context.Context, c *client.Client, zone string) bool {
	claim, err := c.Claim(ctx, zone)
	if err != nil || claim.Proof == nil {
		return false
	}
	a.Notef("the zone is unverified; add this record at the domain's current DNS provider, then run gdn zone prove %s\n  %s\n",
		claim.Name, ProofRecord(claim.Proof))
	return true
}
