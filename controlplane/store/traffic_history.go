package store

import (
	"context"
	"database/sql"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/zone"
)

// trafficHistory implements fleet.TrafficHistoryStore.
type trafficHistory struct{ db *DB }

var foldedPeriods = []fleet.TrafficPeriod{fleet.TrafficDay, fleet.TrafficWeek}

// A trafficFold adds the minutes of one step of the day to the history.
type trafficFold struct {
	mark, next int64   // the mark before and after
	rows       [][]any // of edge.traffic_step
	hasSteps   bool    // some stored steps may have expired
}

func (s trafficHistory) Fold(ctx context.Context, end int64) error {
	ctx = bulk(ctx)
	for {
		// The sums are computed outside the write transaction, which would delay publishers.
		var f trafficFold
		err := s.db.read(ctx, func(q querier) (err error) {
			f, err = q.nextFold(ctx, end)
			return err
		})
		if err == nil && f.mark < end && (f.rows != nil || f.hasSteps) {
			err = s.db.write(ctx, func(q querier) error { return q.saveFold(ctx, f) })
		}
		if err != nil || f.next >= end {
			return during("add traffic to its history", err)
		}
	}
}

func (q querier) nextFold(ctx context.Context, end int64) (f trafficFold, err error) {
	var oldest sql.NullInt64
	err = q.row(ctx, `SELECT m.minute, (SELECT min(t.minute) FROM edge.traffic t WHERE t.minute >= m.minute),
		EXISTS (SELECT 1 FROM edge.traffic_step) FROM edge.traffic_mark m`).Scan(&f.mark, &oldest, &f.hasSteps)
	if err != nil || !oldest.Valid || oldest.Int64 >= end {
		f.next = end
		return f, err
	}
	first := fleet.TrafficDay.StepOf(oldest.Int64)
	f.next = first + fleet.TrafficDay.StepMinutes
	added := map[string]fleet.TrafficSummary{}
	err = q.each(ctx, sumInto(added, identical[string]), `SELECT zone_id, summary FROM edge.traffic WHERE minute >= $1 AND minute < $2`, first, f.next)
	if err != nil {
		return f, err
	}
	for _, period := range foldedPeriods {
		step, before := period.StepOf(first), map[string]fleet.TrafficSummary{}
		err := q.each(ctx, sumInto(before, identical[string]), `SELECT zone_id, summary FROM edge.traffic_step WHERE minutes = $1 AND minute = $2`, period.StepMinutes, step)
		if err != nil {
			return f, err
		}
		for id, sum := range added {
			sum.Add(before[id])
			f.rows = append(f.rows, []any{id, period.StepMinutes, step, jsonColumn{&sum}})
		}
	}
	return f, nil
}

func (q querier) saveFold(ctx context.Context, f trafficFold) error {
	moved, err := q.exec(ctx, `UPDATE edge.traffic_mark SET minute = $1 WHERE minute = $2`, f.next, f.mark)
	if err != nil || moved == 0 { // another control plane was faster
		return err
	}
	for batch := range slices.Chunk(f.rows, chunkRows) {
		_, err := q.exec(ctx, `INSERT INTO edge.traffic_step (zone_id, minutes, minute, summary) VALUES `+tuples(len(batch), len(batch[0]))+`
			ON CONFLICT (zone_id, minutes, minute) DO UPDATE SET summary = excluded.summary`, slices.Concat(batch...)...)
		if err != nil {
			return err
		}
	}
	for _, period := range foldedPeriods {
		if _, err := q.exec(ctx, `DELETE FROM edge.traffic_step WHERE minutes = $1 AND minute < $2`, period.StepMinutes, period.First(f.next)); err != nil {
			return err
		}
	}
	return nil
}

func (s trafficHistory) History(ctx context.Context, ws string, id zone.ID, period fleet.TrafficPeriod, first int64) (map[int64]fleet.TrafficSummary, error) {
	zones, owner := `zone_id = $1`, string(id)
	if id == "" {
		zones, owner = `zone_id IN (SELECT id FROM edge.zone WHERE workspace_id = $1)`, ws
	}
	sums := map[int64]fleet.TrafficSummary{}
	add := sumInto(sums, period.StepOf)
	minutes := `SELECT minute, summary FROM edge.traffic WHERE ` + zones + ` AND minute >= $2`
	err := s.db.read(ctx, func(q querier) error {
		if period == fleet.TrafficHour {
			return q.each(ctx, add, minutes, owner, first)
		}
		if err := q.each(ctx, add, minutes+` AND minute >= (SELECT m.minute FROM edge.traffic_mark m)`, owner, first); err != nil {
			return err
		}
		return q.each(ctx, add, `SELECT minute, summary FROM edge.traffic_step WHERE `+zones+` AND minute >= $2 AND minutes = $3`, owner, first, period.StepMinutes)
	})
	return sums, during("read the history of traffic", err)
}

// sumInto returns a function that adds each row of a key and a summary to the sum of the key's group.
func sumInto[K comparable](sums map[K]fleet.TrafficSummary, group func(K) K) func(*sql.Rows) error {
	return func(rows *sql.Rows) error {
		var key K
		var summary fleet.TrafficSummary
		if err := rows.Scan(&key, jsonColumn{&summary}); err != nil {
			return err
		}
		key = group(key)
		summary.Add(sums[key])
		sums[key] = summary
		return nil
	}
}

func identical[T any](v T) T { return v }
