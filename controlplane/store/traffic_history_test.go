package store_test

import (
	"errors"
	"sync"
	"testing"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
)

func TestTrafficHistoryCountsEachMinuteOnceWithinAFixedSize(t *testing.T) {
	for _, d := range databases {
		t.Run(d.name, func(t *testing.T) {
			url, ctx := d.made(t), t.Context()
			db := open(t, url)
			history := db.Tables().TrafficHistory
			const start, quarters = 30_000_000, 7*96 + 16
			var now int64
			var minutes []int64
			// Two control planes count one query in each step of both periods, and both fold.
			for i := range int64(quarters) {
				if inLastDay := i >= quarters-100; !inLastDay && i%8 != 0 {
					continue
				}
				now = start + 15*i + i%15
				minutes = append(minutes, now)
				var planes sync.WaitGroup
				for _, writer := range []string{"a", "b"} {
					planes.Go(func() {
						folded := history.Fold(ctx, fleet.TrafficDay.StepOf(now-3))
						put := db.PutTraffic(ctx, writer, now, now-60, map[string]fleet.TrafficSummary{"zone": {Queries: 1}})
						if err := errors.Join(folded, put); err != nil {
							t.Error(err)
						}
					})
				}
				planes.Wait()
			}
			for _, period := range []fleet.TrafficPeriod{fleet.TrafficDay, fleet.TrafficWeek} {
				steps, err := history.History(ctx, "", "zone", period, period.First(now))
				if err != nil || int64(len(steps)) != period.Steps {
					t.Fatalf("%+v: got %d steps: %v", period, len(steps), err)
				}
				want := map[int64]uint64{}
				for _, minute := range minutes {
					want[period.StepOf(minute)] += 2
				}
				for minute, sum := range steps {
					if sum.Queries != want[minute] {
						t.Errorf("%+v: minute %d has %d queries, want %d", period, minute-start, sum.Queries, want[minute])
					}
				}
			}
			rows := func() (n int) {
				table := map[string]string{"SQLite": "traffic_step", "Postgres": "edge.traffic_step"}[d.name]
				if err := d.raw(t, url).QueryRowContext(ctx, `SELECT count(*) FROM `+table).Scan(&n); err != nil {
					t.Fatal(err)
				}
				return n
			}
			if n := rows(); n > 180 {
				t.Errorf("the zone has %d steps", n)
			}

			// After a stop, the last minutes join the history. Without traffic, it then empties.
			later := fleet.TrafficDay.StepOf(now) + 24*60
			if err := errors.Join(history.Fold(ctx, later), db.PutTraffic(ctx, "a", later, later-60, nil)); err != nil {
				t.Fatal(err)
			}
			steps, err := history.History(ctx, "", "zone", fleet.TrafficWeek, fleet.TrafficWeek.First(later))
			if last := steps[fleet.TrafficWeek.StepOf(now)]; err != nil || last.Queries != 16 {
				t.Errorf("the step before the stop has %d queries: %v", last.Queries, err)
			}
			if err := history.Fold(ctx, later+7*24*60); err != nil || rows() != 0 {
				t.Errorf("%d steps remain after a week: %v", rows(), err)
			}
		})
	}
}
