package store

import (
	"context"
	"database/sql"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/zone"
)

// countHistory implements fleet.CountHistory.
type countHistory struct{ db *DB }

const (
	// foldWriter is the writer of a row that holds the sum of a step.
	foldWriter = "fold"
	// foldBatch is the number of steps that one transaction folds. A longer one would delay publishers.
	foldBatch = 50
)

// countStep is a zone's step of fleet.TrafficDay.
type countStep struct {
	zone  string
	first int64
}

func (s countHistory) Each(ctx context.Context, id zone.ID, from int64, visit func(int64, events.Counts)) error {
	return during("read request counts", s.db.single().each(ctx, func(rows *sql.Rows) error {
		var minute int64
		var c events.Counts
		if err := rows.Scan(&minute, jsonColumn{&c}); err != nil {
			return err
		}
		visit(minute, c)
		return nil
	}, `SELECT minute, counts FROM edge.request_count WHERE zone_id = $1 AND minute >= $2 ORDER BY minute DESC`, string(id), from))
}

func (s countHistory) Fold(ctx context.Context, end int64, limit int) error {
	var steps []countStep
	err := s.db.single().each(ctx, func(rows *sql.Rows) error {
		var step countStep
		err := rows.Scan(&step.zone, &step.first)
		steps = append(steps, step)
		return err
	}, `SELECT DISTINCT zone_id, minute - minute % $1 FROM edge.request_count WHERE minute < $2 AND minute % $1 <> 0 ORDER BY 2, 1`,
		fleet.TrafficDay.StepMinutes, end)
	if err != nil {
		return during("find old request counts", err)
	}
	for batch := range slices.Chunk(steps, foldBatch) {
		if err := s.db.write(ctx, func(q querier) error { return q.foldCounts(ctx, batch, limit) }); err != nil {
			return during("sum old request counts", err)
		}
	}
	return nil
}

func (q querier) foldCounts(ctx context.Context, steps []countStep, limit int) error {
	var sums [][]any
	for _, step := range steps {
		var sum events.Counts
		found := false // stays so if another control plane was faster
		err := q.each(ctx, func(rows *sql.Rows) error {
			var c events.Counts
			err := rows.Scan(jsonColumn{&c})
			sum, found = events.Sum(sum, c, limit), true
			return err
		}, `DELETE FROM edge.request_count WHERE zone_id = $1 AND minute >= $2 AND minute < $3 RETURNING counts`,
			step.zone, step.first, step.first+fleet.TrafficDay.StepMinutes)
		if err != nil {
			return err
		}
		if found {
			sums = append(sums, []any{step.zone, step.first, foldWriter, jsonColumn{&sum}})
		}
	}
	return q.insertAll(ctx, `edge.request_count (zone_id, minute, writer, counts)`, sums)
}
