package store_test

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func TestQueueLimits(t *testing.T) {
	for _, database := range databases {
		t.Run(database.name, func(t *testing.T) {
			t.Parallel()
			url, start := database.made(t), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
			queue, raw, prefix := open(t, url).Tables().Queue, database.raw(t, url), ""
			if database.name == "Postgres" {
				prefix = "edge."
			}
			n := 0
			add := func(workspace string, at time.Duration, r change.Request) (*change.Change, error) {
				n++
				c := &change.Change{
					ID: fmt.Sprint("c", n), Workspace: workspace, CreatedAt: start.Add(at), Request: r, Content: new(change.Content),
					Progress: change.Progress{State: change.Queued, UpdatedAt: start},
				}
				return c, queue.Add(t.Context(), c)
			}
			// fill adds a change, and copies it until there are count in the given state.
			fill := func(workspace string, r change.Request, state change.State, count int) {
				c, err := add(workspace, 0, r)
				if c.State = state; err == nil {
					_, err = queue.Update(t.Context(), []*change.Change{c})
				}
				const columns = "workspace, zone_id, user_id, token_id, operator, urgent, digest, created_at, request, state, updated_at, content"
				if err == nil {
					_, err = raw.Exec(fmt.Sprintf(`WITH RECURSIVE copies (n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM copies WHERE n < %d)
						INSERT INTO %schange (id, %s) SELECT id || '-' || n, %[3]s FROM %[2]schange, copies WHERE id = '%[4]s'`, count, prefix, columns, c.ID))
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			want := func(workspace string, at time.Duration, r change.Request, code string, retry time.Duration) {
				t.Helper()
				_, err := add(workspace, at, r)
				limit, _ := errors.AsType[*change.LimitError](err)
				if code == "" && err != nil || code != "" && (limit == nil || limit.Code != code || limit.RetryAfter != retry) {
					t.Errorf("got %+v, %v; want %q after %s", limit, err, code, retry)
				}
			}
			busy, other := change.Request{Author: change.Author{UserID: "user", TokenID: "busy"}}, change.Request{}
			fill("a", busy, change.Failed, change.MaxPerMinute)
			want("a", 45*time.Second, busy, "change_rate", 15*time.Second)
			want("a", time.Minute, busy, "", 0)

			fill("b", other, change.Queued, change.MaxOpenWorkspace)
			want("b", 0, other, "queue_full", 10*time.Second)
			want("a", 0, other, "", 0)
			fill("c", other, change.Queued, change.MaxOpen-change.MaxOpenWorkspace-2)
			want("a", 0, other, "queue_full", 10*time.Second)
			want("b", 0, change.Request{Author: change.Author{TokenID: "key", Key: new(change.Key)}}, "", 0)
			want("b", 0, change.Request{Kind: change.KindRollback}, "", 0)
			want("b", 0, change.Request{Kind: change.KindApply, Author: change.Author{Operator: true}}, "", 0)

			if err := queue.Prune(t.Context(), start.Add(time.Hour)); err != nil {
				t.Fatal(err)
			}
			if left, err := queue.List(t.Context(), change.Filter{Workspace: "a"}, model.Page{Limit: 10}); err != nil || len(left) != 2 {
				t.Errorf("pruning left %d changes, %v; want the two unfinished ones", len(left), err)
			}
		})
	}
}

func TestResumingClearsTheReasonAtOnce(t *testing.T) {
	for _, database := range databases {
		t.Run(database.name, func(t *testing.T) {
			t.Parallel()
			queue, now := open(t, database.made(t)).Tables().Queue, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
			c := &change.Change{ID: "c", CreatedAt: now, Content: new(change.Content), Progress: change.Progress{State: change.Queued, UpdatedAt: now}}
			added := queue.Add(t.Context(), c)
			c.Reason = change.Because(change.CodeFrozen, "frozen")
			_, updated := queue.Update(t.Context(), []*change.Change{c})
			resumed := queue.SetFreeze(t.Context(), change.Freeze{}, model.AuditEntry{ID: model.NewID(), At: now, Actor: "system", Action: "config.resume"})
			c, err := queue.Get(t.Context(), c.ID)
			if err := errors.Join(added, updated, resumed, err); err != nil || c.Reason != nil {
				t.Errorf("got the reason %v, %v", c.Reason, err)
			}
		})
	}
}

func TestOneOfConcurrentUpdatesIsAppended(t *testing.T) {
	for _, database := range databases {
		t.Run(database.name, func(t *testing.T) {
			t.Parallel()
			tables, z := open(t, database.made(t)).Tables(), change.ZoneRef{ID: "z", Name: zone.MustName("example.com")}
			if _, err := tables.DNS.Update(t.Context(), z.Name, func(*zonedns.Row, time.Time) (bool, error) { return true, nil }); err != nil {
				t.Fatal(err)
			}
			for round := range 3 {
				newest, err := tables.Queue.Newest(t.Context(), z.ID)
				if err != nil {
					t.Fatal(err)
				}
				var wg sync.WaitGroup
				var appended atomic.Int32
				for i := range 4 {
					wg.Go(func() {
						c := &change.Change{
							ID: fmt.Sprint(round, "-", i), CreatedAt: time.Now(), Request: change.Request{Zones: []change.ZoneRef{z}},
							Progress: change.Progress{State: change.Queued, UpdatedAt: time.Now()}, Content: new(change.Content),
						}
						in := authority.Intake{Zone: z.ID, After: newest.ID, Changes: []*change.Change{c}}
						_, err := tables.DNS.Accept(t.Context(), z.Name, in, func(*zonedns.Row, time.Time) (bool, error) { return false, nil })
						if err == nil {
							appended.Add(1)
						} else if !errors.Is(err, model.ErrConflict) {
							t.Error(err)
						}
					})
				}
				if wg.Wait(); appended.Load() != 1 {
					t.Fatalf("%d updates passed with the same view of the queue", appended.Load())
				}
			}
		})
	}
}

func TestChangeIsNotCommittedAfterItsDeadline(t *testing.T) {
	for _, database := range databases {
		t.Run(database.name, func(t *testing.T) {
			t.Parallel()
			db := open(t, database.made(t))
			for left, want := range map[time.Duration]error{-time.Second: model.ErrConflict, time.Hour: nil} {
				c := change.New(time.Now(), model.Principal{}, change.KindRollback, "")
				c.NotAfter = time.Now().Add(left)
				succeeds(t, db.Tables().Queue.Add(t.Context(), c))
				if err := publishPayload(t, db, model.AuditEntry{ID: c.ID, At: time.Now(), Actor: "test", Action: "test"}, []byte("payload"), c); !errors.Is(err, want) {
					t.Errorf("with %s left: got %v, want %v", left, err, want)
				}
			}
		})
	}
}

func TestChangeWithFieldsOfEarlierReleasesIsRead(t *testing.T) {
	for _, database := range databases {
		t.Run(database.name, func(t *testing.T) {
			url, table := database.made(t), "change"
			if database.name == "Postgres" {
				table = "edge.change"
			}
			queue, now := open(t, url).Tables().Queue, time.Now()
			added := &change.Change{
				ID: "old", Workspace: "a", CreatedAt: now, Content: new(change.Content),
				Progress: change.Progress{State: change.Queued, UpdatedAt: now},
			}
			must(0, queue.Add(t.Context(), added))
			must(database.raw(t, url).Exec(`UPDATE ` + table + ` SET
				request = '{"reopens":true,"partial":true}', content = '{"zones":[{"causes":["timeout"],"harm":"errors"}]}'`))

			c := must(queue.Get(t.Context(), added.ID))
			must(0, queue.LoadContent(t.Context(), []*change.Change{c}))
			if !c.Partial || len(c.Content.Zones) != 1 || c.Content.Zones[0].Harm != "errors" {
				t.Errorf("got %+v with %+v", c.Request, c.Content)
			}
		})
	}
}
