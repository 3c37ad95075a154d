package cli

import (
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
func (a *app) withZoneHint(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if e, ok := errors.AsType[*api.Error](err); !ok || e.Status != http.StatusNotFound || len(args) == 0 {
			return err
		}
		c, clientErr := a.client()
		if clientErr != nil {
			return err
		}
		host, _ := zone.ParseName(args[0]) // zero if it is not a name
		for name := host; !name.IsZero(); name = name.Parent() {
			if _, missing := c.Zone(cmd.Context(), name.String()); missing != nil {
				continue
			}
			if name == host {
				break // something else was not found
			}
			return hint(err, "%s is not a zone, but is in the zone %s; usage: %s", host, name, cmd.UseLine())
		}
		return err
	}
	return cmd
}
