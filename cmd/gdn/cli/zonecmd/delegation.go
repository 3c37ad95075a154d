package zonecmd

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

func (a *Commands) delegationCommand() *cobra.Command {
	var accept bool
	cmd := a.JSONFlag(a.APICommand("delegation ZONE", "Check the name servers that resolvers use for a zone, or accept their loss", 1,
		func(ctx context.Context, c *client.Client, args []string) error {
			call := c.CheckDelegation
			if accept {
				call = c.AcceptDelegation
			}
			d, err := call(ctx, args[0])
			if err != nil {
				return err
			}
			if a.JSON {
				return a.PrintJSON(d)
			}
			if accept {
				a.Printf("accepted the delegation of %s as it was last checked\n", safetext.Terminal(args[0]))
			}
			return a.printDelegation(args[0], d)
		}))
	cmd.Flags().BoolVar(&accept, "accept", false, "end the problems of a zone that has lost its delegation, a name server or its DS record on purpose")
	return cmd
}

func (a *Commands) printDelegation(zone string, d *client.Delegation) error {
	a.Printf("%s: %s\n", strings.ReplaceAll(d.State, "_", " "), safetext.Terminal(d.Reason))
	// A problem can be older than the state above, because a failed check does not end it.
	for _, text := range d.Problems {
		code := problem.Code(text)
		if code == problem.StaleDS {
			a.Printf("! the parent has a DS record, but the zone is not signed; %s\n", code.Fix())
			continue
		}
		if code.Declared() {
			text = code.Clause()
		}
		a.Printf("! %s; repair that, or if it is intended, run gdn zone delegation %s --accept\n",
			safetext.Terminal(text), safetext.Terminal(zone))
	}
	if len(d.Servers) == 0 {
		return nil
	}
	a.Printf("\n")
	t := &cmdutil.Table{Head: []string{"SERVER", "ADDRESS", "NAMED BY", "FINDING"}}
	for _, s := range d.Servers {
		namedBy := "parent"
		if s.OnlyInZone {
			namedBy = "zone only"
		}
		t.Row(s.Name, cmp.Or(s.Address, "-"), namedBy, s.Finding)
	}
	return a.PrintTable(t, d)
}
