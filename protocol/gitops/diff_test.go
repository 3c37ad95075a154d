package gitops

import (
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestCompareCountsRemovals(t *testing.T) {
	apex := zone.MustName("example.com")
	state := func(records ...string) *Zone {
		s := NewZone(apex)
		for _, text := range records {
			f := strings.Fields(text)
			r, err := zone.ParseRecord(apex, f[0], f[1], f[2], 0, false)
			if err != nil {
				t.Fatal(err)
			}
			s.Records = append(s.Records, r)
		}
		return s
	}
	ten := []string{"a A 192.0.2.1", "b A 192.0.2.1", "c A 192.0.2.1", "d A 192.0.2.1", "e A 192.0.2.1", "f A 192.0.2.1", "g A 192.0.2.1", "h A 192.0.2.1", "i A 192.0.2.1", "j A 192.0.2.1"}
	for _, tt := range []struct {
		name    string
		want    *Zone
		removed int
		deletes bool
		mass    bool
		signs   string
	}{
		{"nothing", state(ten...), 0, false, false, ""},
		{"another address is a change", state(append([]string{"a A 192.0.2.9"}, ten[1:]...)...), 0, false, false, "~"},
		{"another type is a removal", state(append([]string{"a AAAA 2001:db8::1"}, ten[1:]...)...), 1, true, false, "-+"},
		{"30 % is not more than 30 %", state(ten[3:]...), 3, true, false, "---"},
		{"40 % is", state(ten[4:]...), 4, true, true, "----"},
		{"all", state(), 10, true, true, "----------"},
		{"the zone", nil, 10, true, true, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			z := Compare(state(ten...), tt.want)
			if z == nil {
				z = &Diff{}
			}
			signs := ""
			for _, e := range z.Edits {
				signs += e.Sign
			}
			if z.Removed != tt.removed || z.NeedsPrune != tt.deletes || z.MassRemoval() != tt.mass || signs != tt.signs {
				t.Errorf("removed %d, deletes %v, mass %v, changes %+v", z.Removed, z.NeedsPrune, z.MassRemoval(), signs)
			}
		})
	}
}
