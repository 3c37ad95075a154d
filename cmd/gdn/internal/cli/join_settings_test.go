package cli

import (
	"testing"

	"github.com/guardyn-edge/guardyn/internal/protocol/nodejoin"
)

func TestUpdateKeepsTheNodesOwnSettings(t *testing.T) {
	for _, c := range []struct{ name, node, base, fleet, want string }{
		{envAllowedFiles, "/a", "/a", "/a,/b", "/a,/b"},
		{envAllowedFiles, "/a, /own", "/a", "/b", "/b,/own"},
		{envAllowedFiles, "/a,/b", "", "/b", "/b,/a"},
		{envProxyProtocol, "old", "old", "new", "new"},
		{envProxyProtocol, "old", "old", "", ""},
		{envProxyProtocol, "own", "", "", "own"},
		{envProxyProtocol, "", "old", "new", ""},
		{envAccessLog, "", "", "/not/shared", ""},
	} {
		fleet := fleetSettings(nodejoin.Response{Settings: map[string]string{c.name: c.fleet}})
		if got := mergeSettings(map[string]string{c.name: c.node}, map[string]string{c.name: c.base}, fleet)[c.name]; got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
