package fleettest_test

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/controlhost"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// metricsAge is how long a control plane caches what its metrics read from the database.
const metricsAge = 10 * time.Second

// execSQL runs a statement on the fleet's SQLite database.
func (f fleet) execSQL(statement string, args ...any) {
	f.t.Helper()
	writer, _ := f.Control.Store().Pools()
	f.Must(writer.ExecContext(f.t.Context(), statement, args...))
}

// ageQueue makes every change older, which is faster than simulating the time.
func (f fleet) ageQueue(d time.Duration) {
	f.t.Helper()
	f.execSQL(`UPDATE change SET created_at = created_at - ?`, d.Microseconds())
}

// wantMetrics returns the control plane's current metrics, which must have the lines.
func (f fleet) wantMetrics(lines ...string) string {
	f.t.Helper()
	elapse(metricsAge)
	page := f.Get(f.URL + "/metrics")
	f.Must(nil, hasLines(page, lines...))
	return page
}

func metricValue(t *testing.T, page, series string) float64 {
	t.Helper()
	match := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindStringSubmatch(page)
	if match == nil {
		t.Fatalf("the metrics lack %s", series)
	}
	value, err := strconv.ParseFloat(match[1], 64)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// wantQueueStep checks the line of gdn doctor about the queue.
func (f fleet) wantQueueStep(status string, texts ...string) {
	f.t.Helper()
	exit := exitGood
	if status == "failed" {
		exit = exitError
	}
	out, _ := f.gdn(exit, "doctor")
	line := regexp.MustCompile(`(?m)^  ` + status + ` +queue +.*$`).FindString(out)
	for _, text := range texts {
		if !strings.Contains(line, text) {
			f.t.Errorf("want the step queue to be %s with %q:\n%s", status, text, out)
		}
	}
}

func TestForgottenFreezeIsReported(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startKeyedFleet(t, 1)
		p := f.pipelines(1)[0]
		router := p.addKey(client.NewTSIGKey{Name: "ddns"})
		f.wantMetrics("guardyn_queue_readable 1", "guardyn_queue_frozen 0", "guardyn_queue_oldest_seconds 0")
		f.wantQueueStep("ok", "no change is waiting")

		f.Must(f.API.SetFreeze(t.Context(), client.Freeze{Frozen: true, Reason: "incident"}))
		f.wantMetrics("guardyn_queue_frozen 1")
		f.wantQueueStep("warning", "operator@example.com froze publishing", "incident", "no change is waiting")

		p.send(changeSet(op("add", "n0", "TXT", "text"))) // the large update has this name too
		router.want("NOERROR", "add home 60 A 192.0.2.7") // it is served, and never expires
		f.ageQueue(time.Hour)
		router.want("NOERROR", beyondTheLog()...)
		page := f.wantMetrics(`guardyn_queue_changes{reason="publishing_frozen"} 1`, `guardyn_queue_changes{reason="turn"} 1`)
		oldest := metricValue(t, page, "guardyn_queue_oldest_seconds")
		update := metricValue(t, page, "guardyn_queue_oldest_update_seconds")
		if oldest < 3600 || oldest > 3700 || update < 10 || update > 100 {
			t.Errorf("the oldest change is %.0f s old, and the oldest update %.0f s", oldest, update)
		}
		f.wantQueueStep("warning", "publishing_frozen: 1", "waiting for 1h0m", "not yet serve 1 acknowledged dynamic update")

		// Only the pipeline's change expires. The delayed update then passes the freeze.
		f.ageQueue(25 * time.Hour)
		f.wantMetrics(`guardyn_queue_finished_total{outcome="expired"} 1`, `guardyn_queue_finished_total{outcome="failed"} 0`,
			"guardyn_queue_oldest_update_seconds 0")
		router.serves("n0", dns.TypeTXT, 1)
	})
}

func TestStalledQueueIsReported(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 2)
		p := f.pipelines(1)[0]
		f.useTrials()
		f.gdn(exitGood, "cluster", "set", "soak=2m")
		p.send(changeSet(op("add", "a", "TXT", "text")))
		f.ageQueue(time.Hour)
		p.send(changeSet(op("add", "b", "TXT", "text")))
		f.wantMetrics(`guardyn_queue_changes{reason="on_trial"} 1`, `guardyn_queue_changes{reason="turn"} 1`)
		f.wantQueueStep("ok", "2 unfinished changes") // a long trial is no stall
		f.ageQueue(time.Hour)
		f.wantQueueStep("warning", "the queue is stalled")
	})
}

func TestUnreadableQueueIsNotReportedAsEmpty(t *testing.T) {
	simulate(t, func(t *testing.T) {
		f := startFleet(t, 1)
		f.pipelines(1)
		f.wantMetrics("guardyn_queue_readable 1")
		f.execSQL(`ALTER TABLE queue RENAME TO missing`)
		page := f.wantMetrics("guardyn_queue_readable 0")
		if gauge := regexp.MustCompile(`(?m)^guardyn_queue_(frozen|changes|oldest).*`).FindString(page); gauge != "" {
			t.Errorf("the metrics have %s", gauge)
		}
		f.wantQueueStep("failed", "cannot read the queue")
	})
}

func TestControlPlanesCountEachOutcomeOnce(t *testing.T) {
	onEachDatabase(t, func(t *testing.T, database rig.Option) {
		var cfg controlhost.ControlConfig
		f := startFleet(t, 1, database, rig.WithControl(func(c *controlhost.ControlConfig) { cfg = *c }))
		cfg.Network = f.Net.Host("127.0.1.2")
		second, err := controlhost.StartControl(t.Context(), cfg)
		f.Must(second, err)
		t.Cleanup(func() { f.Must(nil, second.Close(context.Background())) })
		urls := []string{f.URL, "http://" + second.Addr()}

		p := f.pipelines(1)[0]
		other := &pipeline{f: f, zone: rig.Zone}
		other.Client, err = client.New(urls[1], f.Token, f.HTTP)
		f.Must(nil, err)
		p.publish(changeSet(op("add", "a", "TXT", "direct")))
		other.publish(changeSet(op("add", "a", "TXT", "direct")))

		p.refuses(changeSet(op("set", "a", "CNAME", "example.net.")), "problems")

		f.reports(map[string]any{"cohort": true, "stale": false})
		f.gdn(exitGood, "cluster", "set", "rollout=coordinated")
		var first, shared, conflicting *client.Change
		f.together(func() {
			text := op("add", "b", "TXT", "text")
			first, shared = p.send(changeSet(text)), other.send(changeSet(text))
			conflicting = p.send(changeSet(op("set", "b", "CNAME", "example.net.")))
			cancelled := other.send(changeSet(op("add", "c", "TXT", "cancelled")))
			for range 2 {
				f.Must(other.CancelChange(t.Context(), cancelled.ID))
			}
		})
		p.await(first, client.ChangeServed)
		other.await(shared, client.ChangeServed)
		p.await(conflicting, client.ChangeFailed)

		want := map[string]float64{"published": 4, "failed": 2, "cancelled": 1, "reverted": 0, "expired": 0}
		testwait.Eventually(t, "the sum of the outcomes", func() error {
			got := map[string]float64{}
			for _, url := range urls {
				page := f.Get(url + "/metrics")
				for outcome := range want {
					got[outcome] += metricValue(t, page, `guardyn_queue_finished_total{outcome="`+outcome+`"}`)
				}
			}
			if !maps.Equal(got, want) {
				return fmt.Errorf("got %v, want %v", got, want)
			}
			return nil
		})
	})
}
