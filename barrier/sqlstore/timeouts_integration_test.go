//go:build integration

package sqlstore_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
)

// A coordinator that is suspended inside of its decision loses the lock, and decides nothing when it wakes.
func TestIntegrationSuspendedInADecision(t *testing.T) {
	url := allDatabases[1].url(t)
	migrate(t, url)
	raw := allDatabases[1].raw(t, url)
	inside, wake := make(chan int, 1), make(chan struct{})
	suspended := open(t, url, "c", sqlstore.OnChange(func(ctx context.Context, tx *sql.Tx, _, _ barrier.Head) error {
		var pid int
		if err := tx.QueryRowContext(ctx, `SELECT pg_backend_pid()`).Scan(&pid); err != nil {
			return err
		}
		inside <- pid
		<-wake
		return nil
	}))
	c := newCohort(t, open(t, url, "c"), 2)
	ro := c.propose(0)
	c.ackAll(ro)
	answer := make(chan error, 1)
	go func() { answer <- suspended.Commit(c.ctx, ro.Ref, c.token) }()
	pid := <-inside

	// Others wait for it, and not for ever.
	began := time.Now()
	err := c.s.Ack(c.ctx, ro.Ref, "m0000", boot("m0000"), "build")
	if pg := new(pgconn.PgError); err != nil && (!errors.As(err, &pg) || pg.Code != "55P03") {
		t.Errorf("a vote meanwhile: %v", err)
	}
	if waited := time.Since(began); waited > 30*time.Second {
		t.Errorf("a vote meanwhile waited %v", waited)
	}
	for there := true; there; {
		c.ok(raw.QueryRowContext(c.ctx, `SELECT EXISTS (SELECT 1 FROM pg_stat_activity WHERE pid = $1)`, pid).Scan(&there))
	}
	c.token++
	c.ok(c.s.Claim(c.ctx, c.token))
	c.ok(c.s.Abort(c.ctx, ro.Ref, barrier.ByClaim(c.token), "the other one is gone"))
	close(wake)
	if err := <-answer; err == nil || barrier.Code(err) != "" {
		t.Errorf("it woke up and got %v", err)
	}
	if state := c.row().Rollout.State; state != barrier.Aborted {
		t.Errorf("it woke up, and the rollout is %s", state)
	}
}

// One statement of a decision does not run for ever.
func TestIntegrationStatementTimeout(t *testing.T) {
	url := allDatabases[1].url(t)
	migrate(t, url)
	slow := false
	c := newCohort(t, open(t, url, "c", sqlstore.OnChange(func(ctx context.Context, tx *sql.Tx, _, _ barrier.Head) error {
		if !slow {
			return nil
		}
		_, err := tx.ExecContext(ctx, `SELECT pg_sleep(3600)`)
		return err
	})), 1)
	ro := c.propose(0)
	slow = true
	err := c.s.Abort(c.ctx, ro.Ref, barrier.ByClaim(c.token), "")
	slow = false
	if pg := new(pgconn.PgError); !errors.As(err, &pg) || pg.Code != "57014" {
		t.Errorf("got %v, not statement_timeout", err)
	}
	c.ok(c.s.Abort(c.ctx, ro.Ref, barrier.ByClaim(c.token), ""))
}
