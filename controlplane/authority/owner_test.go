package authority

import (
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestNextOwnerOfANameIsNotLeftSigned(t *testing.T) {
	for _, c := range []struct {
		event     string
		zone      zone.ID
		workspace string
		want      zonedns.Phase
	}{
		{"created again", "new", "first", zonedns.Secure},
		{"transferred", "old", "second", zonedns.Secure},
		{"created in another workspace", "new", "second", zonedns.RemovingDS},
	} {
		var r zonedns.Row
		r.Zone, r.Workspace = "old", "first"
		r.DNSSEC.Phase, r.DNSSEC.Keys = zonedns.Secure, make([]zonedns.Key, 1)
		follow(&r, zonedns.Activation{Zone: &zone.Zone{ID: c.zone}, Epoch: 1, Generation: 2}, c.workspace, time.Now())
		if r.DNSSEC.Phase != c.want {
			t.Errorf("a zone that was %s is in the phase %s, want %s", c.event, r.DNSSEC.Phase, c.want)
		}
	}
}
