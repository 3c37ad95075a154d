package nodeproto

import (
	"encoding/json"
	"slices"
	"strconv"
	"testing"
)

func TestLimitFailedHosts(t *testing.T) {
	hosts := slices.Repeat([]FailedHost{{Zone: "noisy", Host: "www.example.com", Message: "bad key"}}, 1000)
	quiet := FailedHost{Zone: "quiet", Host: "www.example.net", Message: "bad key"}
	if got := LimitFailedHosts(append(hosts, quiet)); !slices.Contains(got.Hosts, quiet) || got.OmittedZones != 0 {
		t.Errorf("one zone hides another: %d hosts, %d zones omitted", len(got.Hosts), got.OmittedZones)
	}
	for i := range hosts {
		hosts[i].Zone = strconv.Itoa(i)
	}
	got := LimitFailedHosts(hosts)
	body, err := json.Marshal(got.Hosts)
	if err != nil || len(body) > MaxFailedHostsBytes+1 || len(got.Hosts)+got.OmittedZones != len(hosts) {
		t.Errorf("%d hosts in %d bytes, %d zones omitted, error %v", len(got.Hosts), len(body), got.OmittedZones, err)
	}
}
