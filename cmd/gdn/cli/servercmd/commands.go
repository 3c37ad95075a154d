// Package servercmd has the commands that run, join, restart, migrate and back up the servers of
// this machine, apart from the bridge. They must not depend on the commands that publish.
package servercmd

import "github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"

// Commands builds and runs the commands of this package.
type Commands struct {
	*cmdutil.Invocation
	// restartNotes holds the warnings of the last restart, which a command with several does not repeat.
	restartNotes []string
}
