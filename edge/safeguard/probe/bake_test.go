package probe

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// reportCounter is a Collector that counts the reports of each rollout.
type reportCounter struct {
	mu      sync.Mutex
	reports map[string]int
}

func (c *reportCounter) TrialTerms(context.Context, string) (Terms, error) {
	return Terms{BakeMS: time.Hour.Milliseconds()}, nil
}

func (c *reportCounter) ReportEvidence(ctx context.Context, id string, _ *Evidence) (Terms, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reports[id]++
	return c.TrialTerms(ctx, id)
}

func (c *reportCounter) take() (reports map[string]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	reports, c.reports = c.reports, map[string]int{}
	return reports
}

func TestManyBakesContinueWithFewReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bakes = 90
		var live edge.Live
		// Each rollout removes a zone, which needs no probes.
		compile := func(version int) *edge.View {
			var in snapshot.Input
			for i := range bakes + 1 - version {
				z := &zone.Zone{ID: zone.ID(fmt.Sprintf("0198c5a0-0000-7000-8000-%012d", i)), Name: zone.MustName(fmt.Sprintf("z%d.example", i))}
				in.Zones = append(in.Zones, snapshot.ZoneInput{Workspace: "w", Zone: z})
			}
			s, _, err := snapshot.Build(in, snapshot.Meta{Version: uint64(version + 1)})
			if err != nil {
				t.Fatal(err)
			}
			v, err := edge.Compile(live.Load(), s, uint64(version+1), edge.Options{})
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
		live.Store(compile(0))
		counter, traffic := &reportCounter{reports: map[string]int{}}, NewTraffic(time.Now)
		m := NewMonitor(MonitorConfig{Config: Config{Live: live.Load}, Traffic: traffic, Collector: counter})
		go m.Run(t.Context())
		for i := 1; i <= bakes; i++ {
			v := compile(i)
			if err := m.Vote(t.Context(), Rollout{ID: fmt.Sprint(i), Members: 3, Deadline: time.Minute, Window: time.Minute}, v); err != nil {
				t.Fatal(err)
			}
			traffic.Swapping(live.Load(), v)
			live.Store(v)
			traffic.Settled(v)
			wait.Sleep(t.Context(), 20*time.Second)
		}
		counter.take()
		wait.Sleep(t.Context(), time.Minute)
		reports, total := counter.take(), 0
		for _, n := range reports {
			total += n
		}
		if len(reports) != bakes || total > 5*60 {
			t.Errorf("%d bakes sent %d reports in a minute, want all %d and at most 5 reports a second", len(reports), total, bakes)
		}
	})
}
