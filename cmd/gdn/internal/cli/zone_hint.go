package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api"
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
			return err
		}
		return hint(err, "%s is not a zone, but is in the zone %s; usage: %s", host, enclosing, cmd.UseLine())
	}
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
