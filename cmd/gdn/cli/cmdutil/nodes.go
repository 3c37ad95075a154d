package cmdutil

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/joinhost"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
)

// FindNode returns the node of this machine, whether it is running or not.
func (a *Invocation) FindNode() (joinhost.Home, bool) {
	dirs := []string{DefaultStateDir, a.KnownNode(), PackagedStateDir}
	if dir := a.Getenv(EnvStateDir); dir != "" {
		dirs = []string{dir}
	}
	for _, dir := range dirs {
		home, err := joinhost.InDirectory(dir)
		if dir == "" || err != nil {
			continue
		}
		marker := home.EnvFile
		if packaged, installed := joinhost.Packaged(); installed && packaged.StateDir == home.StateDir {
			home, marker = packaged, packaged.StateDir // the package installs the file on every server
		}
		if _, err := os.Stat(marker); !errors.Is(err, fs.ErrNotExist) || restart.Ping(home.StateDir) == nil {
			return home, true
		}
	}
	return joinhost.Home{}, false
}

// KnownNode returns the directory in which gdn join last started a node, or "".
func (a *Invocation) KnownNode() string {
	saved, err := a.ReadContexts()
	if err != nil {
		return ""
	}
	return saved.Node
}

// OnlyNode returns the node of this machine, unless a control plane or a token is selected.
func (a *Invocation) OnlyNode() (joinhost.Home, bool) {
	t, err := a.SelectTarget()
	// A node's own environment, as in a pod, names its control plane but has no user token.
	isNodeEnvironment := a.Getenv(EnvStateDir) != "" && a.Getenv(EnvAPIURL) != ""
	selectsAPI := a.APIURL != "" || a.Context != "" || t.ownToken
	if err == nil && isNodeEnvironment && !selectsAPI {
		return a.FindNode()
	}
	named := a.APIURL != "" || a.Getenv(EnvAPIURL) != ""
	if err != nil || named || t.ownToken || t.SavedContext != (SavedContext{URL: localhost.Default(DefaultAPIURL)}) {
		return joinhost.Home{}, false
	}
	return a.FindNode()
}

// PackagedStateDir is the state directory of the service guardyn-edge.
const PackagedStateDir = launcher.NodeDir

const DefaultStateDir = "./guardyn-node"

// HeldNodes returns the names of the held nodes. A failure to list them must not stop a recovery.
func HeldNodes(ctx context.Context, c *client.Client) (names []string) {
	for n, err := range client.All(ctx, c.Nodes) {
		if err == nil && (describe.IsHeld(n) || n.Hold != nil) { // a stopped node resumes its hold
			names = append(names, n.Name)
		}
	}
	return names
}

// WarnOfHeldBackEdits explains that an adoption has merged a mistake with the other lost changes.
func (a *Invocation) WarnOfHeldBackEdits(held []string, adopted uint64) {
	if len(held) == 0 {
		return
	}
	a.Notef(`warning: v%d includes the edits that these nodes hold back: %s
  gdn undo would also take back the other adopted changes. To remove only the held-back edits:
  1. list them on one of those nodes: gdn node release --dry-run
  2. reverse them in the saved configuration, for example with gdn site set or gdn record set
  3. publish, which ends the holds: gdn apply --direct --accept-disruption
`, adopted, strings.Join(held, ", "))
}
