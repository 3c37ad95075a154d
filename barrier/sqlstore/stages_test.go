package sqlstore_test

import (
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/barriertest"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/test/support/testclock"
)

func TestStages(t *testing.T) {
	onBoth(t, func(t *testing.T, _ sqlstore.Dialect, url string, _ *sql.DB) {
		cohorts := 0
		barriertest.RunStages(t, func(testing.TB) func(testing.TB) barriertest.StagedStore {
			cohorts++
			cohort, clock := fmt.Sprint("cohort-", cohorts), sqlstore.Clock(testclock.Stepping(5*time.Millisecond))
			return func(t testing.TB) barriertest.StagedStore { return open(t, url, cohort, sqlstore.MaxConns(4), clock) }
		})
	})
}

// A database that an earlier release migrated lacks only this table.
func TestMigrateAddsTheStageTable(t *testing.T) {
	onBoth(t, func(t *testing.T, d sqlstore.Dialect, url string, raw *sql.DB) {
		table := map[sqlstore.Dialect]string{sqlstore.SQLite: "barrier_stage", sqlstore.Postgres: "barrier.stage"}[d]
		if _, err := raw.ExecContext(t.Context(), "DROP TABLE "+table); err != nil {
			t.Fatal(err)
		}
		s, ref := open(t, url, "c"), barrier.Ref{ID: "r", Generation: 1}
		if _, err := s.Stages(t.Context(), ref); err == nil || !strings.Contains(err.Error(), "migrate") {
			t.Errorf("without the table: %v", err)
		}
		c := newCohort(t, s, 1)
		c.commit(time.Hour)
		if v, err := s.Look(t.Context(), c.members[0]); err != nil || !v.Rollout.OnTrial() {
			t.Errorf("a trial without stages needs no table, but Look() = %+v, %v", v.Rollout, err)
		}
		migrate(t, url)
		version, _ := sqlstore.SchemaVersion(t.Context(), raw, d)
		if _, err := s.Stages(t.Context(), ref); err != nil || version != 1 {
			t.Errorf("got %v at schema version %d, which earlier releases must accept", err, version)
		}
	})
}

// commitInStages commits a trial that starts on the first member.
func (c *cohort) commitInStages() barrier.Rollout {
	c.t.Helper()
	row := c.row()
	ro, err := c.s.ProposeInStages(c.ctx, barrier.Proposal{
		ID: barrier.NewRolloutID(), Proposer: "test", Digest: "test:staged", RosterRevision: row.Roster.Revision, Seen: row.Generation,
		Window: time.Hour, Soak: time.Millisecond, EvidenceTTL: time.Hour,
	}, [][]barrier.MemberID{c.members[:1], c.members[1:]})
	c.ok(err)
	c.claim()
	if pending := c.row().PendingStages; pending != 1 {
		c.t.Errorf("during the vote, %d stages are pending, want 1", pending)
	}
	c.ackAll(ro)
	c.ok(c.s.Commit(c.ctx, ro.Ref, c.token))
	return ro
}

func TestStoreAppliesItsStages(t *testing.T) {
	onBoth(t, func(t *testing.T, _ sqlstore.Dialect, url string, _ *sql.DB) {
		c := newCohort(t, open(t, url, "c"), 2)
		canary, later := c.members[0], c.members[1]
		expect := func(m barrier.MemberID, onTrial bool, pending int) {
			t.Helper()
			v, err := c.s.Look(c.ctx, m)
			c.ok(err)
			if got := c.row().PendingStages; v.Rollout.OnTrial() != onTrial || got != pending {
				t.Errorf("%s sees the state %s with %d pending stages", m, v.Rollout.State, got)
			}
		}
		plain := c.commit(time.Hour)
		expect(later, true, 0)
		c.ok(c.s.Revert(c.ctx, plain.Ref, barrier.ByClaim(c.token), "enough"))

		ro := c.commitInStages()
		expect(canary, true, 1)
		expect(later, false, 1)
		c.members = c.members[:1]
		c.converge(ro)
		c.ok(c.s.StartStage(c.ctx, ro.Ref, c.token, 2))
		expect(later, true, 0)
	})
}
