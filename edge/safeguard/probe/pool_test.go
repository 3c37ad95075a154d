package probe

import (
	"testing"

	"github.com/guardyn-edge/guardyn/edge/pool"
)

// A pool fails its probe while the node considers it unhealthy, even if its origin responds.
func TestHealthOfTheNode(t *testing.T) {
	m := startMonitored(t, site(1, "a")).requireAll()
	v, err := m.vote(site(1, "a", startOrigin(t, 200).zone()))
	m.ok(err)
	origin := v.Host("zone-001.example").Pools.Pool("main")[0]
	origin.SetHealth(pool.Unhealthy, "status 500")
	m.dnsLive.Store(v)
	m.swap(v)
	m.wants(false, "pool main of zone-001.example has no healthy origin: all origins failed health checks")
	origin.SetHealth(pool.Healthy, "")
	m.wants(true, "pools 1/1")
}
