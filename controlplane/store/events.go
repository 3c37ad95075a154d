package store

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/alert"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

func (q querier) queueEvent(ctx context.Context, e rollout.RolloutEvent) error {
	_, err := q.exec(ctx, `INSERT INTO edge.rollout_event (id, event, attempts, due_at) VALUES ($1, $2, 0, $3) ON CONFLICT (id) DO NOTHING`,
		e.ID, jsonColumn{new(rollout.DocumentOf(e))}, timeArg(e.Timestamp))
	return err
}

// webhookQueue queues the events that belong to no other transaction.
type webhookQueue struct{ db *DB }

func (s webhookQueue) QueueEvent(ctx context.Context, e rollout.RolloutEvent) error {
	return during("queue a webhook event", s.db.write(ctx, func(q querier) error { return q.queueEvent(ctx, e) }))
}

func (s webhookQueue) FollowAudit() { s.db.announces.Store(true) }

func (s webhookQueue) Stuck(ctx context.Context, attempts int) (n int, err error) {
	err = s.db.single().row(ctx, `SELECT count(*) FROM edge.rollout_event WHERE attempts >= $1`, attempts).Scan(&n)
	return n, during("count the undelivered webhook events", err)
}

// maxWaitingEvents is the length of the queue from which publications and reviews get no event. A busy
// pipeline must not bury the problems.
const maxWaitingEvents = 1000

// announce queues the webhook's events for audit entries.
func (q querier) announce(ctx context.Context, entries ...model.AuditEntry) error {
	if !q.announces {
		return nil
	}
	events := alert.ActivityEvents(entries)
	if len(events) == 0 {
		return nil
	}
	var waiting int
	if err := q.row(ctx, `SELECT count(*) FROM edge.rollout_event`).Scan(&waiting); err != nil {
		return err
	}
	room := max(maxWaitingEvents-waiting, 0)
	for _, e := range events[:min(len(events), room)] {
		if err := q.queueEvent(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// ClaimEvent implements rollout.EventStore.
func (db *DB) ClaimEvent(ctx context.Context, now, until time.Time) (e rollout.RolloutEvent, attempt int, err error) {
	var stored rollout.EventDocument
	err = db.single().row(ctx, `SELECT event FROM edge.rollout_event WHERE due_at <= $1 ORDER BY due_at, id LIMIT 1`, timeArg(now)).
		Scan(jsonColumn{&stored})
	e = stored.Event()
	if err == nil {
		err = db.write(ctx, func(q querier) error {
			return q.row(ctx, `UPDATE edge.rollout_event SET due_at = $1, attempts = attempts + 1
				WHERE id = $2 AND due_at <= $3 RETURNING attempts`, timeArg(until), e.ID, timeArg(now)).Scan(&attempt)
		})
	}
	return e, attempt, missing(err)
}

// RetryEvent implements rollout.EventStore.
func (db *DB) RetryEvent(ctx context.Context, id string, at time.Time) error {
	return db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `UPDATE edge.rollout_event SET due_at = $1 WHERE id = $2`, timeArg(at), id)
		return err
	})
}

// DeleteEvent implements rollout.EventStore.
func (db *DB) DeleteEvent(ctx context.Context, id string) error {
	return db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `DELETE FROM edge.rollout_event WHERE id = $1`, id)
		return err
	})
}
