package store

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// retention implements history.RetentionStore.
type retention struct{ db *DB }

func (s retention) Period(ctx context.Context) (time.Duration, error) {
	var seconds int64
	err := s.db.single().row(ctx, `SELECT seconds FROM edge.retention`).Scan(&seconds)
	return time.Duration(seconds) * time.Second, during("read the setting retention", err)
}

func (s retention) SetPeriod(ctx context.Context, period time.Duration, a model.AuditEntry) error {
	return during("save the setting retention", s.db.write(ctx, func(q querier) error {
		return q.execFound(ctx, `UPDATE edge.retention SET seconds = $1, ran_at = NULL`, int64(period/time.Second))
	}, a))
}

func (s retention) Claim(ctx context.Context, now, notSince time.Time) (claimed bool, err error) {
	err = s.db.write(ctx, func(q querier) error {
		n, err := q.exec(ctx, `UPDATE edge.retention SET ran_at = $1 WHERE ran_at IS NULL OR ran_at <= $2`, timeArg(now), timeArg(notSince))
		claimed = n == 1
		return err
	})
	return claimed, during("claim the run of retention", err)
}

func (s retention) Expire(ctx context.Context, p history.Pruning) (history.PruneResult, error) {
	plan := newPrunePlan(p)
	plan.automatic = true
	res, err := s.db.prune(ctx, plan)
	if err == nil {
		err = s.db.deleteOldRows(ctx, plan, res.Versions)
	}
	return res, during("delete old versions", err)
}

func (s retention) Size(ctx context.Context) (bytes int64, oldest history.SizeSample, err error) {
	q := s.db.single()
	if err := q.row(ctx, q.dialect.size()).Scan(&bytes); err != nil {
		return 0, oldest, during("read the size of the database", err)
	}
	err = q.row(ctx, `SELECT at, bytes FROM edge.size_sample ORDER BY hour LIMIT 1`).Scan(timeColumn{&oldest.At}, &oldest.Bytes)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	return bytes, oldest, during("read the earlier size of the database", err)
}

func (s retention) AddSample(ctx context.Context, sample history.SizeSample, expired time.Time) error {
	return during("record the size of the database", s.db.write(ctx, func(q querier) error {
		if _, err := q.exec(ctx, `DELETE FROM edge.size_sample WHERE at < $1`, timeArg(expired)); err != nil {
			return err
		}
		return q.insertAll(ctx, `edge.size_sample (hour, at, bytes)`, [][]any{{sample.At.Unix() / 3600, timeArg(sample.At), sample.Bytes}})
	}))
}
