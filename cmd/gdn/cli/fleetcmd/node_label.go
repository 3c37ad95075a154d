package fleetcmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
)

func (a *Commands) nodeLabelCommand() *cobra.Command {
	return a.JSONFlag(&cobra.Command{
		Use:   "label NAME [KEY=VALUE...]",
		Short: "Show or change a node's labels",
		Long: `Show or change a node's labels. An empty value removes a label. Use a label with gdn apply --canary
to choose the nodes that run a trial first.`,
		Example: `  gdn node label edge-1 role=canary
  gdn node label edge-1 role=`,
		Args: cmdutil.Args(1, -1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, changes := args[0], map[string]string{}
			for _, arg := range args[1:] {
				key, value, ok := strings.Cut(arg, "=")
				if _, twice := changes[key]; !ok || twice {
					return cmdutil.Usagef(cmd, "%q: want KEY=VALUE, each key once", arg)
				}
				changes[key] = value
			}
			c, err := a.Client()
			if err != nil {
				return err
			}
			if len(changes) > 0 {
				n, err := c.LabelNode(cmd.Context(), name, changes)
				if err != nil {
					return err
				}
				return a.printLabels(*n)
			}
			n, err := findNode(cmd.Context(), c, name)
			if err != nil {
				return err
			}
			return a.printLabels(n)
		},
	})
}

func (a *Commands) printLabels(n client.Node) error {
	if a.JSON {
		return a.PrintJSON(n)
	}
	if len(n.Labels) == 0 {
		a.Printf("node %s has no labels\n", n.Name)
	}
	for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
		a.Printf("%s=%s\n", key, n.Labels[key])
	}
	return nil
}
