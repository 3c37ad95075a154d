// Package fleetcmd has the commands that inspect or manage a whole installation: its status,
// history, nodes, keys and settings, and the export of its zones.
package fleetcmd

import (
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/servercmd"
)

// Commands builds and runs the commands of this package.
type Commands struct {
	*publishcmd.Publisher
	Server *servercmd.Commands // for the steps that act on a server of this machine
}
