package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/zone"
)

// withZoneHints makes the commands of a group name the enclosing zone when they are given a host in
// place of their first argument, the zone.
func (a *app) withZoneHints(group *cobra.Command) *cobra.Command {
	for _, cmd := range group.Commands() {
		a.withZoneHint(cmd)
	}
	return group
}

// withZoneHint is withZoneHints for one command.
func (a *app) withZoneHint(cmd *cobra.Command) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if err == nil || len(args) == 0 {
			return err
		}
		c, clientErr := a.client()
		if clientErr != nil {
			return err
		}
		host, enclosing := zoneOfMistakenHost(cmd.Context(), c, err, args[0])
		if enclosing.IsZero() {
			return a.offerZone(cmd.Context(), c, host, err)
		}
		if cmd.Name() == "discard" && len(args) == 1 && !cmd.Flags().Changed("dry-run") {
			return hint(err, "%s is not a zone; %s", host, a.offer(remedy.DropDraft, remedy.DiscardCommand(enclosing.String(), host.String())))
		}
		return hint(err, "%s is not a zone, but is in the zone %s; usage: %s", host, enclosing, cmd.UseLine())
	}
}

// offerZone adds a hint to the error of a command that adds a record to a missing zone. name may be zero.
func (a *app) offerZone(ctx context.Context, c *api.Client, name zone.Name, err error) error {
	addsRecord := a.command.Parent().Name() == "record" && (a.command.Name() == "add" || a.command.Name() == "set")
	if !addsRecord || name.IsZero() {
		return err
	}
	me, unknown := c.Whoami(ctx)
	if unknown != nil || me.Scope != nil { // the zone may be outside the scope
		return err
	}
	if _, missing := c.Zone(ctx, name.String()); missing == nil {
		return err
	}
	zones, _ := zoneChoices(ctx, c) // they only improve the hint
	if near := strictyaml.Nearest(name.String(), zones); near != "" {
		return hint(err, "workspace %s has no such zone; did you mean %s? Otherwise gdn zone create adds it", me.WorkspaceName, near)
	}
	create := a.offer(remedy.CreateZone, remedy.Line("zone", "create", name.String()))
	return hint(err, "workspace %s has no such zone, so check the name and the token; %s", me.WorkspaceName, remedy.Then(create, a.commandWith(nil, nil)))
}

// zoneOfMistakenHost returns the closest zone above a host, if err is the result of taking the host for
// a zone. Otherwise enclosing is zero.
func zoneOfMistakenHost(ctx context.Context, c *api.Client, err error, given string) (host, enclosing zone.Name) {
	if e, ok := errors.AsType[*api.Error](err); !ok || e.Status != http.StatusNotFound {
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
