package fleetcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// confirmLastNode asks before the removal of the only node that is known to be ready. ref is its name or
// ID. Scripts are not asked.
func (a *Commands) confirmLastNode(ctx context.Context, c *client.Client, ref string) error {
	if !a.Interactive() {
		return nil
	}
	nodes, err := cmdutil.Collect(ctx, 0, c.Nodes)
	if err != nil {
		return err
	}
	ready := slices.DeleteFunc(nodes, func(n client.Node) bool {
		presence := describe.Presence(n)
		return n.Version == 0 || (presence.Absent() && presence != nodeproto.Held)
	})
	if len(ready) != 1 || (ready[0].Name != ref && ready[0].ID != ref) {
		return nil
	}
	name := safetext.Terminal(ready[0].Name)
	if !a.Prompter(ctx)(name + " is the last node that is ready. Once removed, it fails its readiness check and gets no changes. Remove it?") {
		return cmdutil.Hint(fmt.Errorf("node %s stays; nothing was changed", name), "first add another with gdn node add")
	}
	return nil
}
