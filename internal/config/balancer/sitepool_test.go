package balancer

import (
	"testing"

	"github.com/guardyn-edge/guardyn/zone"
)

func TestSiteOfPool(t *testing.T) {
	z := &zone.Zone{LoadBalancers: map[zone.Name]zone.LoadBalancer{}}
	for host, pools := range map[string][]string{"www": {"site-www"}, "a": {"site-a", "own"}, "b": {"site-a"}} {
		name, err := zone.ParseName(host + ".example.com")
		if err != nil {
			t.Fatal(err)
		}
		z.LoadBalancers[name] = zone.LoadBalancer{Pools: pools}
	}
	if host, ok := SiteOfPool(z, "site-www"); !ok || host.String() != "www.example.com" {
		t.Errorf("got %s, %t", host, ok)
	}
	for _, pool := range []string{"own", "site-a", "site-unused"} {
		if host, ok := SiteOfPool(z, pool); ok {
			t.Errorf("%s belongs to %s", pool, host)
		}
	}
}
