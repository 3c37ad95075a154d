package timeline

import (
	"slices"
	"testing"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

func TestCertificateReachesOnlyItsHost(t *testing.T) {
	apex, err := zone.ParseName("example.com")
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string][]string{
		"example.com":      {"example.com"},
		"shop.example.com": {"shop.example.com"},
		"*.example.com":    nil, // any host
	} {
		added := plan.ObjectChange{Kind: zonediff.TLSHost, Name: host, After: []byte(`{"managed":true}`)}
		got := reachOf([]plan.ZoneChange{{Name: apex, Action: snapshot.ActionChange, Objects: []plan.ObjectChange{added}}})
		if got.DNSOnly || !slices.Equal(got.Hosts, want) {
			t.Errorf("%s: got %+v, want the hosts %v", host, got, want)
		}
	}
}
