package remedy

import "testing"

func TestPerformer(t *testing.T) {
	for _, c := range []struct {
		rights Rights
		action Action
		want   string
	}{
		{Rights{}, ShowEvents, ""},
		{Rights{}, EditTLS, "an editor"},
		{Rights{Edit: true}, Publish, "an operator"},
		{Rights{Edit: true, AdminsPublish: true}, EditDNSSEC, "an admin"},
		{Rights{Edit: true, Publish: true, AdminsPublish: true}, Publish, ""},
		{Rights{Edit: true, Publish: true, AdminsPublish: true}, GrantOrigin, "an operator"},
	} {
		if got := c.rights.Performer(c.action); got != c.want {
			t.Errorf("%s with %+v: got %q, want %q", c.action, c.rights, got, c.want)
		}
	}
}

func TestReaderGetsOnlyAFixThatTheyMayUse(t *testing.T) {
	fixes := []Fix{
		{Text: "grant it", Action: GrantOrigin, Command: "gdn origin-grant add RANGE {workspace}"},
		{Text: "move it", Action: EditSite, Command: "gdn site set {site} --origin URL", Saves: ByFlag},
		{Text: "move it", Action: EditPools, Command: "gdn pool set {zone} POOL FILE", Saves: ByFlag},
	}
	pool := Target{Zone: "example.com", Workspace: "My Shop"}
	site := Target{Zone: "example.com", Site: []string{"*.example.com"}}
	for _, c := range []struct {
		target     Target
		reader     Rights
		want, link string
	}{
		{pool, Rights{Operator: true}, "grant it: gdn origin-grant add RANGE 'My Shop'", "/console/origin-grants"},
		{site, Rights{Edit: true, Publish: true, Review: true}, "move it: gdn site set '*.example.com' --origin URL && gdn review request example.com", "/console/zones/example.com/sites"},
		{site, Rights{Edit: true, Publish: true}, "move it: gdn site set '*.example.com' --origin URL --now", "/console/zones/example.com/sites"},
		{site, Rights{Edit: true}, "move it; an operator must then publish the edit: gdn site set '*.example.com' --origin URL", "/console/zones/example.com/sites"},
		{pool, Rights{Edit: true, Publish: true}, "move it: gdn pool set example.com POOL FILE --now", "/console/zones/example.com/origins"},
		{site, Rights{}, "move it (ask an editor)", ""},
		{site, Rights{Edit: true, Operator: true, Outsider: true}, "move it (ask an editor of the zone's workspace)", ""},
	} {
		if got := Choose(fixes, c.target, c.reader); got.String() != c.want || got.Link != c.link {
			t.Errorf("%+v gets %q and %q, want %q and %q", c.reader, got, got.Link, c.want, c.link)
		}
	}
}
