package exposure_test

import (
	"testing"

	"github.com/guardyn-edge/guardyn/internal/config/exposure"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestWidening(t *testing.T) {
	block := zone.Rule{Expression: `http.path == "/admin"`, Action: zone.ActionBlock}
	allow := zone.Rule{Expression: `http.method == "GET"`, Action: zone.ActionAllow}
	rules := func(all ...zone.Rule) *zone.Zone {
		return &zone.Zone{Rulesets: map[zone.Phase][]zone.Rule{zone.PhaseCustom: all}}
	}
	site := func(users map[string]string) *zone.Zone {
		host := zone.LoadBalancer{}
		if users != nil {
			host.Auth = &zone.Auth{Users: users}
		}
		return &zone.Zone{LoadBalancers: map[zone.Name]zone.LoadBalancer{zone.MustName("www.example.com"): host}}
	}
	ann, both := map[string]string{"ann": "1"}, map[string]string{"ann": "1", "bob": "2"}
	for name, c := range map[string]struct {
		was, now *zone.Zone
		widens   bool
	}{
		"a block is added":         {rules(), rules(block), false},
		"a block is lifted":        {rules(block), rules(), true},
		"an exception is added":    {rules(block), rules(allow, block), true},
		"an exception is removed":  {rules(allow, block), rules(block), false},
		"a password is added":      {site(nil), site(ann), false},
		"a password is removed":    {site(ann), site(nil), true},
		"a user returns":           {site(ann), site(both), true},
		"a user is removed":        {site(both), site(ann), false},
		"a private site goes away": {site(ann), &zone.Zone{}, false},
	} {
		if why := exposure.Widening(c.was, c.now); (why != "") != c.widens {
			t.Errorf("%s: got %q", name, why)
		}
	}
}
