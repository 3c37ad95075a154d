package traffic

import (
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestSummaryIsBoundedAndLosesNothing(t *testing.T) {
	const zones = 2*evidence.MaxSummaryZones + 1
	r := NewRecorder(time.Now)
	for i := 1; i <= zones; i++ {
		s := new(zoneState)
		s.unreported.queries.Add(uint32(i))
		r.zones[zone.ID(strconv.Itoa(i))] = s
	}
	var total uint64
	for i, want := range []int{evidence.MaxSummaryZones, evidence.MaxSummaryZones, 1, 0} {
		report := r.TakeSummary()
		if _, busiest := report.Zones[strconv.Itoa(zones)]; len(report.Zones) != want || busiest != (i == 0) {
			t.Errorf("report %d has %d zones, want %d; includes the busiest: %t", i, len(report.Zones), want, busiest)
		}
		for _, s := range report.Zones {
			total += s.Queries
		}
	}
	if total != zones*(zones+1)/2 {
		t.Errorf("reported %d queries, want %d", total, zones*(zones+1)/2)
	}
}

func TestSummaryCountsOnlyTheCurrentOwner(t *testing.T) {
	r, previous := NewRecorder(time.Now), viewOf(t, nil, 1, 1, nil)
	current := viewOf(t, previous, 2, 1, func(z *zone.Zone) { z.ID = "0198c5a0-0000-7000-8000-ffffffffffff" })
	var inUse atomic.Int64
	r.state(previous.Host("z0.example")).unreported.countRequest(&inUse, 404, time.Second, true)
	r.Swapping(previous, current)
	u := &r.state(current.Host("z0.example")).unreported
	u.countRequest(&inUse, 200, 20*time.Millisecond, true)
	u.countRequest(&inUse, StatusAbandoned, 20*time.Millisecond, false)
	u.countRequest(&inUse, 999, time.Hour, false)
	s := u.take()
	if s.Status != [6]uint64{0: 1, 2: 1, 5: 1} || s.CacheHits != 1 || s.Quantile(0.5) != 28*time.Millisecond {
		t.Errorf("got %+v with median %s", s, s.Quantile(0.5))
	}
}

func TestSummaryCountersAreBounded(t *testing.T) {
	r, s := NewRecorder(time.Now), new(zoneState)
	r.zones["a"] = s
	r.unreportedHTTP.Store(maxUnreportedHTTP) // until the next summary counts them again
	for want := range 2 {
		s.unreported.countRequest(&r.unreportedHTTP, 200, 0, false)
		if got := len(r.TakeSummary().Zones); got != want {
			t.Errorf("got %d zones, want %d", got, want)
		}
	}
	if r.TakeSummary(); r.unreportedHTTP.Load() != 0 {
		t.Error("an idle zone kept its counters")
	}
}
