package controlplane_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

const day = 24 * time.Hour

func (w *world) retention() *history.Retention {
	return w.svc.History().Retention
}

// expireAfter lets some time pass, and then deletes what the default retention would. Upkeep would
// follow the clock of PostgreSQL instead.
func (w *world) expireAfter(t testing.TB, d time.Duration) {
	t.Helper()
	w.clock.advance(d)
	now := w.clock.now()
	got(w.store.Tables().Retention.Expire(t.Context(), history.Pruning{
		At: now, Before: now.Add(-30 * day),
		Audit: func(history.PruneResult) model.AuditEntry { return model.AuditEntry{ID: now.String(), At: now} },
	}))(t)
}

// editTimes publishes n versions of a zone.
func (w *world) editTimes(t testing.TB, name string, n int) {
	t.Helper()
	for range n {
		w.clock.advance(time.Second)
		w.record(t, w.editor, name, fmt.Sprint("t", w.clock.now().Unix()), "TXT", "x")
		w.apply(t, publish.ApplyRequest{Scope: only(name), AcceptDisruption: true})
	}
}

// storedVersions returns the versions that have content, and those that are only listed.
func (w *world) storedVersions(t testing.TB) (retained, pruned []uint64) {
	for _, row := range slices.Backward(got(w.store.History(t.Context(), model.Page{Limit: model.MaxPage}))(t)) {
		if row.PrunedAt.IsZero() {
			retained = append(retained, row.Version)
			got(w.store.Sealed(t.Context(), row.Version))(t)
		} else {
			pruned = append(pruned, row.Version)
		}
	}
	return retained, pruned
}

func (w *world) wantStored(t *testing.T, want string) {
	t.Helper()
	if retained, pruned := w.storedVersions(t); fmt.Sprint(retained, pruned) != want {
		t.Errorf("retained and listed versions are %v %v, want %s", retained, pruned, want)
	}
}

func TestRetentionKeepsTenVersionsOfEachZone(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.zone(t, w.editor, "quiet.example")
		w.published(t)
		w.editTimes(t, "example.com", 3)
		w.editTimes(t, "quiet.example", 1) // version 5
		w.editTimes(t, "example.com", 15)
		w.expireAfter(t, 29*day)
		if _, pruned := w.storedVersions(t); pruned != nil {
			t.Fatalf("versions %v were pruned within the period", pruned)
		}
		w.expireAfter(t, 2*day)
		w.wantStored(t, "[1 4 5 11 12 13 14 15 16 17 18 19 20] [3 10]")
		w.expireAfter(t, day) // it walks across the deleted rows
		w.wantStored(t, "[1 4 5 11 12 13 14 15 16 17 18 19 20] [3 10]")
		if zones := got(w.store.Tables().Queue.ZonesBetween(ctx, w.editor.Workspace, 2, 20))(t); len(zones) != 2 {
			t.Errorf("since a deleted version, the zones %v have changed, want both", zones)
		}

		back := func(name string, version uint64) error {
			return errorOf(resultOf(w.svc.Publish().Rollbacks.Submit(ctx, w.operator, publish.RollbackRequest{Scope: only(name), Version: version, AcceptDisruption: true})))
		}
		succeeds(t, back("quiet.example", 0))
		for range 9 {
			succeeds(t, back("example.com", 0))
		}
		wantTargetError(t, back("example.com", 0), model.CodeVersionPruned)
		// Version 5 is retained for the other zone. The changes of this one before it are no longer known.
		succeeds(t, back("example.com", 5))
		wantTargetError(t, back("example.com", 0), model.CodeNoParent)
	})
}

func TestRetentionLetsARecentRollbackBeUndone(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		w.editTimes(t, "example.com", 13)
		w.clock.advance(40 * day)
		got(resultOf(w.svc.Publish().Rollbacks.Submit(t.Context(), w.operator, publish.RollbackRequest{Version: 1, AcceptDisruption: true})))(t)
		w.expireAfter(t, day)
		w.wantStored(t, "[1 5 6 7 8 9 10 11 12 13 14] [4]")
		w.expireAfter(t, 30*day)
		w.wantStored(t, "[1] [14]")
		w.editTimes(t, "example.com", 1)
	})
}

func TestNodeMayReturnWithADeletedVersion(t *testing.T) {
	databases(t, func(t *testing.T, w *world) {
		w.published(t)
		node := w.node(t, "edge")
		served := got(w.svc.Fleet().Delivery.Poll(t.Context(), node, nodeproto.Poll{}))(t).Artefact
		w.editTimes(t, "example.com", 12)
		w.expireAfter(t, 31*day)
		wantError(t, "version 1", errorOf(w.store.SnapshotByVersion(t.Context(), 1)), model.ErrNotFound)

		ack := nodeproto.Ack{Version: 1, Generation: 1, Epoch: 1, ContentHash: served.ContentHash, Boot: strings.Repeat("a", 32)}
		problems(t, "an acknowledgement without proof", w.service(t, w.store, nil).Fleet().Delivery.Ack(t.Context(), node, ack))
		ack.Activation = served.Activation
		succeeds(t, w.svc.Fleet().Delivery.Ack(t.Context(), node, ack))

		// To a process that has never seen the version either, it is no evidence of lost history.
		fresh := w.service(t, w.store, nil)
		succeeds(t, fresh.Fleet().Delivery.Ack(t.Context(), node, ack))
		poll := nodeproto.Poll{Have: 1, Generation: 1, Epoch: 1, ContentHash: served.ContentHash}
		if got(fresh.Fleet().Delivery.Poll(t.Context(), node, poll))(t).Artefact == nil {
			t.Error("the node is not offered the live version")
		}
		w.editTimes(t, "example.com", 1)
	})
}

func TestRetentionRunsInTheBackgroundUnlessItIsOff(t *testing.T) {
	simulated(t, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.published(t)
		w.editTimes(t, "example.com", 12)
		if s := got(w.retention().Storage(ctx, w.operator))(t); s.Retention != "30d" || s.Bytes == 0 || s.GrowthPerDay != nil {
			t.Errorf("a new installation has %+v", s)
		}
		for _, invalid := range []string{"", "0", "0d", "-1d", "36h", "never"} {
			problems(t, "retention="+invalid, w.retention().Set(ctx, w.operator, invalid))
		}
		if errorOf(w.retention().Storage(ctx, w.stranger)) == nil || w.retention().Set(ctx, w.stranger, "off") == nil {
			t.Error("a tenant can read or change the retention")
		}
		succeeds(t, w.retention().Set(ctx, w.operator, "off"))
		w.clock.advance(100 * day)
		succeeds(t, w.retention().Upkeep(ctx))
		w.wantStored(t, "[1 2 3 4 5 6 7 8 9 10 11 12 13] []")

		succeeds(t, w.retention().Set(ctx, w.operator, "90d"))
		w.clock.advance(time.Hour)
		run(t, w.service(t, w.store, func(c *controlplane.Config) { c.Refresh = time.Minute }))
		wait.Sleep(ctx, 10*time.Minute)
		testwait.Until(t, "old versions are deleted", func() bool { return errorOf(w.store.SnapshotByVersion(ctx, 1)) != nil })
		w.wantStored(t, "[4 5 6 7 8 9 10 11 12 13] [3]")
		if s := got(w.retention().Storage(ctx, w.operator))(t); s.GrowthPerDay == nil || len(w.audited(t, "history.prune")) != 1 {
			t.Errorf("after an hour and a run, the storage is %+v", s)
		}
	})
}

// BenchmarkRetention extrapolates the size of a SQLite database after a year of one change a minute.
// Each period of 30 days is shortened to 1,000 changes of 10 among 1,000 zones. It ignores b.N.
func BenchmarkRetention(b *testing.B) {
	const zones, perPeriod, perRun = 1000, 1000, 100
	const minutesPerPeriod, minutesPerYear = 30 * 24 * 60, 365 * 24 * 60
	w, ctx := newWorld(b), b.Context()
	w.fill(b, zones)
	raw := w.rawSQLite(b)
	changes := w.svc.Publish().Changes
	measure := func() (audit, rest float64) {
		succeeds(b, raw.QueryRowContext(ctx, `SELECT sum(pgsize) FROM dbstat JOIN sqlite_schema USING (name) WHERE tbl_name = 'audit'`).Scan(&audit))
		return audit, float64(got(w.retention().Storage(ctx, w.operator))(b).Bytes) - audit
	}
	firstAudit, first := measure()
	var audit, rest float64
	for n := 1; n <= 3*perPeriod; n++ {
		w.clock.advance(30 * day / perPeriod)
		op := change.OpText{Action: change.Set, Name: "k", Type: "TXT", Contents: []string{fmt.Sprint(n)}}
		set := publish.ChangeSet{ChangeOptions: publish.ChangeOptions{AcceptDisruption: true}, Ops: []change.OpText{op}}
		got(changes.Submit(ctx, w.operator, fmt.Sprintf("z%d.example", n%10*100), set))(b)
		if n%perRun == 0 {
			succeeds(b, w.retention().Upkeep(ctx))
			succeeds(b, w.store.Tables().Queue.Prune(ctx, w.clock.now().Add(-change.Retention)))
		}
		if n%perPeriod == 0 {
			audit, rest = measure()
			b.ReportMetric(rest/1e6, fmt.Sprintf("period-%d-MB", n/perPeriod))
		}
	}
	level := first + (rest-first)/perPeriod*minutesPerPeriod
	auditPerYear := (audit - firstAudit) / (3 * perPeriod) * minutesPerYear
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(level/1e6, "level-MB")
	b.ReportMetric(auditPerYear/1e6, "audit-MB/year")
	b.ReportMetric((level+auditPerYear)/1e6, "MB-after-a-year")
}

func (w *world) rawSQLite(t testing.TB) *sql.DB {
	db := got(sql.Open("sqlite", strings.TrimPrefix(w.url, "sqlite:")))(t)
	t.Cleanup(func() { succeeds(t, db.Close()) })
	return db
}
