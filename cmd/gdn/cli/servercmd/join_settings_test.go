package servercmd

import (
	"testing"

	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/protocol/nodejoin"
)

func TestUpdateKeepsTheNodesOwnSettings(t *testing.T) {
	for _, c := range []struct{ name, node, base, fleet, want string }{
		{cmdutil.EnvAllowedFiles, "/a", "/a", "/a,/b", "/a,/b"},
		{cmdutil.EnvAllowedFiles, "/a, /own", "/a", "/b", "/b,/own"},
		{cmdutil.EnvAllowedFiles, "/a,/b", "", "/b", "/b,/a"},
		{cmdutil.EnvProxyProtocol, "old", "old", "new", "new"},
		{cmdutil.EnvProxyProtocol, "old", "old", "", ""},
		{cmdutil.EnvProxyProtocol, "own", "", "", "own"},
		{cmdutil.EnvProxyProtocol, "", "old", "new", ""},
		{cmdutil.EnvAccessLog, "", "", "/not/shared", ""},
	} {
		fleet := fleetSettings(nodejoin.Response{Settings: map[string]string{c.name: c.fleet}})
		if got := mergeSettings(map[string]string{c.name: c.node}, map[string]string{c.name: c.base}, fleet)[c.name]; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
