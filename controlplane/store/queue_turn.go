package store

import (
	"context"
	"database/sql"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (s queue) Summary(ctx context.Context) (change.Summary, error) {
	sum := change.Summary{Queued: map[string]bool{}}
	var frozen string
	err := s.db.single().each(ctx, func(rows *sql.Rows) error {
		var id, state string
		var urgent sql.NullBool
		var logged time.Time
		err := rows.Scan(&sum.Turn.Holder, &sum.Turn.Wanted, &sum.Turn.Beat, &frozen, textColumn{&id}, textColumn{&state}, &urgent, timeColumn{&logged})
		if id != "" {
			sum.Open++
		}
		if change.State(state) == change.Queued {
			sum.Queued[id], sum.Urgent = true, sum.Urgent || urgent.Bool
		}
		if !logged.IsZero() {
			change.CountLogged(&sum, logged)
		}
		return err
	}, `SELECT holder, wanted, beat, frozen, id, state, urgent, CASE WHEN state = 'queued' AND `+isLogged+` THEN created_at END
		FROM edge.queue LEFT JOIN edge.change ON `+isOpen)
	if err == nil {
		err = jsonColumn{&sum.Freeze}.Scan(frozen)
	}
	return sum, during("read the queue", err)
}

// updateQueue runs a statement on the queue's row and reports whether it matched.
func (s queue) updateQueue(ctx context.Context, statement string, args ...any) (matched bool, err error) {
	err = s.db.write(ctx, func(q querier) error {
		n, err := q.exec(ctx, statement, args...)
		matched = n == 1
		return err
	})
	return matched && err == nil, during("update the turn to publish", err)
}

func (s queue) TakeTurn(ctx context.Context, id string, seen change.Turn) (bool, error) {
	return s.updateQueue(ctx, `UPDATE edge.queue SET holder = $1, wanted = '', beat = beat + 1 WHERE holder = $2 AND wanted = $3 AND beat = $4`,
		id, seen.Holder, seen.Wanted, seen.Beat)
}

func (s queue) WantTurn(ctx context.Context, id string) error {
	_, err := s.updateQueue(ctx, `UPDATE edge.queue SET wanted = $1 WHERE wanted = ''`, id)
	return err
}

func (s queue) KeepTurn(ctx context.Context, id string) (bool, error) {
	return s.updateQueue(ctx, `UPDATE edge.queue SET beat = beat + 1 WHERE holder = $1`, id)
}

func (s queue) EndTurn(ctx context.Context, id string) error {
	_, err := s.updateQueue(ctx, `
		UPDATE edge.queue SET holder = CASE holder WHEN $1 THEN '' ELSE holder END, wanted = CASE wanted WHEN $1 THEN '' ELSE wanted END
		WHERE holder = $1 OR wanted = $1`, id)
	return err
}

func (s queue) SetFreeze(ctx context.Context, f change.Freeze, a model.AuditEntry) error {
	return during("freeze or resume publishing", s.db.write(ctx, func(q querier) error {
		_, err := q.exec(ctx, `UPDATE edge.queue SET frozen = $1`, jsonColumn{&f})
		if err != nil || f.Active() {
			return err
		}
		// Readers must not see the freeze as a reason until the queue's next step.
		queued, err := q.changes(ctx, ` WHERE state = 'queued'`)
		for _, c := range queued {
			if err == nil && c.Reason != nil && c.Reason.Code == change.CodeFrozen {
				c.Reason = nil
				_, err = q.setProgress(ctx, c, `state = 'queued'`)
			}
		}
		return err
	}, a))
}
