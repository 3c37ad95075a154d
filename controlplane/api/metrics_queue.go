package api

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/status"
)

// queueTimeout leaves time for the other collectors within the timeout of a scrape.
const queueTimeout = 3 * time.Second

var (
	descQueueReadable = desc("guardyn_queue_readable", "1 if the queue of changes could be read. Its other gauges are absent if not.")
	descQueueFrozen   = desc("guardyn_queue_frozen", "1 while publishing is frozen.")
	descQueueOldest   = desc("guardyn_queue_oldest_seconds", "Age of the oldest waiting change that is not on trial, or 0.")
	descQueueUpdate   = desc("guardyn_queue_oldest_update_seconds", "Age of the oldest waiting dynamic update that nodes do not serve yet, or 0.")
	descQueueChanges  = prometheus.NewDesc("guardyn_queue_changes", "Unfinished changes, by reason: turn, on_trial, "+
		"publishing_frozen, operator_required, workspace_failing, retrying, internal or other.", []string{"reason"}, nil)
	descQueueFinished = prometheus.NewDesc("guardyn_queue_finished_total", "Changes that this process ended, by "+
		"outcome: published, reverted, failed, expired or cancelled. A request that is refused before it is queued is not "+
		"counted.", []string{"outcome"}, nil)
)

// queueStats exports the state of the queue of changes, which it reads at most once per fleetAge.
type queueStats struct {
	status *status.Status
	now    func() time.Time
	log    *slog.Logger

	mu       sync.Mutex
	readAt   time.Time
	health   status.QueueHealth
	outcomes map[change.Outcome]uint64
	err      error
}

// Describe sends no descriptors, which makes this an unchecked collector.
func (q *queueStats) Describe(chan<- *prometheus.Desc) {}

func (q *queueStats) Collect(ch chan<- prometheus.Metric) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now := q.now(); q.readAt.IsZero() || now.Sub(q.readAt) >= fleetAge {
		q.readAt = now
		q.read()
	}
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for _, outcome := range change.Outcomes() {
		ch <- prometheus.MustNewConstMetric(descQueueFinished, prometheus.CounterValue, float64(q.outcomes[outcome]), string(outcome))
	}
	gauge(descQueueReadable, oneIf(q.err == nil))
	if q.err != nil {
		return
	}
	gauge(descQueueFrozen, oneIf(q.health.Freeze.Active()))
	gauge(descQueueOldest, q.ageOfFirst(q.health.Queued))
	gauge(descQueueUpdate, q.ageOfFirst(q.health.Updates))
	for _, reason := range status.WaitReasons() {
		gauge(descQueueChanges, float64(q.health.Unfinished[reason]), reason)
	}
}

// read refreshes the cached state. q.mu must be held.
func (q *queueStats) read() {
	ctx, cancel := context.WithTimeout(context.Background(), queueTimeout)
	defer cancel()
	health, readErr := q.status.Queue(ctx, scraper)
	outcomes, countErr := q.status.Outcomes(ctx)
	err := errors.Join(readErr, countErr)
	if err != nil && q.err == nil {
		q.log.Warn("could not read the queue of changes for its metrics", "error", err)
	}
	q.health, q.outcomes, q.err = health, outcomes, err
}

func (q *queueStats) ageOfFirst(changes []*change.Change) float64 {
	if len(changes) == 0 {
		return 0
	}
	return max(0, q.health.Now.Sub(changes[0].CreatedAt).Seconds())
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
