package traffic

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// confirm starts to watch a change, and serves it permanently.
func (r *Recorder) confirm(before, after *edge.View) *Watch {
	w := r.Watch(before, after)
	r.Swapping(before, after)
	r.Settled(after)
	return w
}

func TestRemovedZoneStaysWatchedAfterOtherRollouts(t *testing.T) {
	r, both := NewRecorder(time.Now), viewOf(t, nil, 1, 2, nil)
	one := viewOf(t, both, 2, 1, nil)
	last := viewOf(t, one, 3, 1, func(z *zone.Zone) { addHost(z, "api") })
	removal, addition := r.confirm(both, one), r.confirm(one, last)
	if got := WatchesOf(r, last.Host("www.z0.example")); !slices.Equal(got, []*Watch{addition}) {
		t.Errorf("the remaining zone has %d watches, want only its own", len(got))
	}
	r.get(last, "www.z1.example", "/", 421)
	if got, _ := removal.Subjects(time.Now()); len(got) != 1 || len(got[0].After.Changed) != 1 {
		t.Errorf("got %+v, want one request that is no longer served", got)
	}
}

// BenchmarkBakes counts a request while rollouts of 500 out of 10,000 zones are in their bake.
func BenchmarkBakes(b *testing.B) {
	const zones, changed = 10_000, 500
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / (1 << 20)
	}
	for _, bakes := range []int{1, 90} {
		b.Run(fmt.Sprint(bakes), func(b *testing.B) {
			r, live := NewRecorder(time.Now), viewOf(b, nil, 1, zones, nil)
			before := heap()
			for i := range bakes {
				var edited []*zone.Zone
				for j := range changed {
					z := *live.Host(fmt.Sprintf("z%d.example", (i*changed+j)%zones)).Config
					z.Settings.VersionHeader = !z.Settings.VersionHeader
					edited = append(edited, &z)
				}
				next, err := edge.Compile(live, overlay(b, live.Snapshot(), edited), uint64(i+2), edge.Options{})
				if err != nil {
					b.Fatal(err)
				}
				r.confirm(live, next)
				live = next
			}
			retained := heap() - before
			for b.Loop() {
				r.get(live, "www.z0.example", "/", 200)
			}
			b.ReportMetric(retained, "MiB")
		})
	}
}

// overlay returns s with some zones replaced.
func overlay(t testing.TB, s *snapshot.Snapshot, zones []*zone.Zone) *snapshot.Snapshot {
	var in snapshot.Input
	for _, z := range zones {
		in.Zones = append(in.Zones, snapshot.ZoneInput{Workspace: "w", Zone: z})
	}
	part, _, err := snapshot.Build(in, snapshot.Meta{Version: 1})
	if err != nil {
		t.Fatal(err)
	}
	changed, _ := part.Changes(s)
	return s.Overlay(changed, nil)
}
