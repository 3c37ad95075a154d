package describe

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/api/client"
)

func TestGrantNotes(t *testing.T) {
	existing := &client.OriginGrants{
		Grants:    []client.OriginGrant{{Range: "/srv", Workspace: "Shop", WorkspaceID: "1"}, {Range: "10.0.0.0/8", Workspace: "Shop"}},
		Closed:    []string{"/srv/old"},
		Inherited: []client.OriginGrant{{Range: "/opt/current", Zone: "example.com"}},
	}
	for _, c := range []struct{ subject, workspace, want string }{
		{"/srv", "Shop", ""},
		{"/srv/", "1", ""},
		{"/srv", "Blog", "reopens /srv/old"},
		{"/srv/old", "Blog", ""},
		{"/opt/current", "Blog", "If /opt/current is a link"},
		{"10.1.0.0/16", "Blog", ""},
	} {
		request := client.NewOriginGrant{Range: c.subject, Workspaces: []string{c.workspace}}
		got := strings.Join(GrantNotes(request, existing), " ")
		if !strings.Contains(got, c.want) || (c.want == "" && got != "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
