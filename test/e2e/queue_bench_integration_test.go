//go:build integration

package e2e_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

// The size of BenchmarkQueue.
const (
	queueZones     = 10_000
	queuePipelines = 200 // each has its own workspace, zone and token
	queueRollbacks = 100
)

// BenchmarkQueue runs pipelines against two control planes and three nodes on PostgreSQL. Each
// pipeline sends its next change as soon as the last one is live. The benchmark first measures their
// rate, and then times emergency rollbacks of other zones under the same load.
func BenchmarkQueue(b *testing.B) {
	b.Run("Direct", func(b *testing.B) {
		q := newQueueBench(b)
		q.load()
		b.ReportMetric(q.rate(20*time.Second), "changes/s")
		q.rollBack()
	})
	b.Run("Trials", func(b *testing.B) {
		q := newQueueBench(b)
		q.useTrials()
		q.load()
		b.ReportMetric(60*q.rate(2*time.Minute), "changes/min")
		q.rollBack()
	})
	// Every tenth pipeline deletes an address that clients query.
	b.Run("Harmful", func(b *testing.B) {
		q := newQueueBench(b)
		q.useTrials()
		var wg sync.WaitGroup
		var stopped atomic.Int64
		began := time.Now()
		for i, p := range q.pipelines {
			if i%10 != 0 {
				wg.Go(func() { q.count(q.renew(b.Context(), p, 0)) })
				continue
			}
			for _, n := range q.nodes {
				for range 20 {
					q.address(n, p.zone)
				}
			}
			wg.Go(func() {
				c, err := p.change(b.Context(), client.Operation{Op: "delete", Name: "host1", Type: "A"})
				if err == nil && c.Reason != nil && c.Reason.Code == "harmful" {
					stopped.Add(1)
				}
			})
		}
		wg.Wait()
		b.ReportMetric(time.Since(began).Seconds(), "s-to-end-all")
		b.ReportMetric(float64(stopped.Load()), "harmful-stopped")
		b.ReportMetric(float64(q.published.Load()), "harmless-published")
	})
}

type queueBench struct {
	*plane
	b         *testing.B
	pipelines []benchPipeline
	published atomic.Int64
	failed    atomic.Int64
}

type benchPipeline struct {
	*client.Client
	zone string
}

func benchZone(n int) string { return fmt.Sprintf("zone%d.example", n) }

func newQueueBench(b *testing.B) *queueBench {
	url := testpg.URL(b)
	q := &queueBench{plane: newPlane(b, url, 2), b: b}
	b.Cleanup(func() {
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(float64(q.failed.Load()), "failed")
	})
	db, err := sql.Open("pgx", url)
	q.must(db, err)
	defer db.Close()
	exec := func(statement string, args ...any) { q.must(db.ExecContext(b.Context(), statement, args...)) }
	const zoneID = `'01890000-0000-7000-8000-' || lpad(z::text, 12, '0')`
	exec(`INSERT INTO edge.workspace (id, name, plan, created_at) SELECT 'w' || w, 'tenant' || w, 'standard', now() FROM generate_series(0, $1 - 1) w`, queuePipelines)
	exec(`INSERT INTO edge.zone (id, workspace_id, name, backwards, revision, records, created_at)
		SELECT `+zoneID+`, 'w' || z % $1, 'zone' || z || '.example', reverse('zone' || z || '.example'), 1, 10, now() FROM generate_series(0, $2 - 1) z`, queuePipelines, queueZones)
	exec(`INSERT INTO edge.record (zone_id, id, name, type, content, content_key, proxied)
		SELECT `+zoneID+`, gen_random_uuid(), 'host' || r || '.zone' || z || '.example', 1, '192.0.2.1', md5('192.0.2.1'), false
		FROM generate_series(0, $1 - 1) z, generate_series(1, 10) r`, queueZones)
	exec(`ANALYZE`)
	q.gdn("apply")
	// These are the changes to roll back.
	exec(`UPDATE edge.record SET content = '192.0.2.66' WHERE name IN (SELECT 'host1.zone' || z || '.example' FROM generate_series($1::int, $1::int + $2 - 1) z)`,
		queuePipelines, queueRollbacks)
	exec(`UPDATE edge.zone SET revision = revision + 1`)
	q.gdn("apply", "--accept-disruption")
	for i := range 3 {
		q.addNode(fmt.Sprint("edge-", i+1))
	}
	q.serving(2)
	for i := range queuePipelines {
		workspace, email := fmt.Sprint("tenant", i), fmt.Sprintf("ci%d@example.com", i)
		q.must(q.steady.CreateUser(b.Context(), client.NewUser{Email: email}))
		q.must(nil, q.steady.SetMembership(b.Context(), email, client.Membership{Workspace: workspace, Role: "editor"}))
		token, err := q.steady.CreateToken(b.Context(), client.NewToken{
			Name: "ci", User: email, Workspace: workspace, Scope: &client.TokenScope{Actions: []string{"edit", "publish"}, Zones: []string{benchZone(i)}},
		})
		q.must(token, err)
		q.pipelines = append(q.pipelines, benchPipeline{newClient(b, q.members[i%2].apiAddr, token.Secret, false), benchZone(i)})
	}
	return q
}

func (q *queueBench) must(_ any, err error) {
	q.b.Helper()
	if err != nil {
		q.b.Fatal(err)
	}
}

func (q *queueBench) useTrials() {
	for _, n := range q.nodes {
		q.gdn("node", "undrain", n.name)
	}
	q.gdn("cluster", "set", "rollout=coordinated", "confirm_window=10m", "stages=1,100%")
}

// change sends one operation and waits until it is live or has failed.
func (p benchPipeline) change(ctx context.Context, op client.Operation) (*client.Change, error) {
	res, err := p.ChangeZone(ctx, p.zone, client.ChangeSet{Operations: []client.Operation{op}, AcceptDisruption: true})
	if err != nil {
		return nil, err
	}
	c := res.Change
	for err == nil && (c.State == client.ChangeQueued || c.State == client.ChangeOnTrial) {
		c, err = p.AwaitChange(ctx, c.ID, c.Seen, 30*time.Second)
	}
	return c, err
}

// renew replaces one TXT record.
func (q *queueBench) renew(ctx context.Context, p benchPipeline, n int) error {
	c, err := p.change(ctx, client.Operation{Op: "set", Name: "_acme-challenge", Type: "TXT", Contents: []string{fmt.Sprint(n)}})
	if err == nil && c.Reason != nil {
		err = errors.New(c.Reason.Message)
	}
	return err
}

func (q *queueBench) count(err error) {
	if err == nil {
		q.published.Add(1)
	} else if q.failed.Add(1) == 1 {
		q.b.Error(err)
	}
}

// load runs the pipelines until the benchmark ends.
func (q *queueBench) load() {
	ctx := q.b.Context()
	var wg sync.WaitGroup
	q.b.Cleanup(wg.Wait)
	for _, p := range q.pipelines {
		wg.Go(func() {
			for n := 0; ; n++ {
				err := q.renew(ctx, p, n)
				if ctx.Err() != nil {
					return
				}
				q.count(err)
			}
		})
	}
}

// rate returns the changes that go live in a second, on average.
func (q *queueBench) rate(period time.Duration) float64 {
	before := q.published.Load()
	<-time.After(period)
	return float64(q.published.Load()-before) / period.Seconds()
}

func (q *queueBench) address(n *edgeNode, zone string) string {
	m, err := dns.Exchange(new(dns.Msg).SetQuestion("host1."+zone+".", dns.TypeA), n.dns)
	if err != nil || len(m.Answer) != 1 {
		return ""
	}
	return dns.Field(m.Answer[0], 1)
}

// rollBack reports the time from the start of each command until every node gives the old answer.
func (q *queueBench) rollBack() {
	var took []float64
	pause := time.NewTicker(time.Second)
	defer pause.Stop()
	for i := range queueRollbacks {
		<-pause.C
		zone, began := benchZone(queuePipelines+i), time.Now()
		q.gdn("rollback", "--zone", zone, "--emergency")
		for _, n := range q.nodes {
			q.await("the rollback of "+zone, func() error {
				if got := q.address(n, zone); got != "192.0.2.1" {
					return fmt.Errorf("%s answers %q", n.name, got)
				}
				return nil
			})
		}
		took = append(took, milliseconds(time.Since(began)))
	}
	q.b.ReportMetric(float64(len(took)), "rollbacks")
	q.b.ReportMetric(median(took), "rollback-median-ms")
	q.b.ReportMetric(slices.Max(took), "rollback-max-ms")
}
