// Package metrics exports a cohort's rollout state to Prometheus.
package metrics

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/barrier"
)

// maxAge is how long a row is cached, and timeout limits each read. Metrics endpoints are often
// public, so scrapes must not be able to overload the store.
const (
	maxAge  = time.Second
	timeout = 2 * time.Second
)

var (
	descState  = desc("state", "1 for the state that the newest rollout is in, 0 for the others.", "state")
	descAcks   = desc("acks", "Votes for the newest rollout, excluding members that have since restarted.")
	descEpoch  = desc("epoch_size", "Number of members that must accept the newest rollout.")
	descRoster = desc("roster_size", "Number of members in the cohort.")
)

var states = []barrier.State{
	barrier.Proposed, barrier.Staging, barrier.Committed, barrier.Aborted, barrier.Confirmed, barrier.Reverted,
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("guardyn_rollout_"+name, help, labels, nil)
}

// Row is a Prometheus collector for guardyn_rollout_state, guardyn_rollout_acks,
// guardyn_rollout_epoch_size and guardyn_rollout_roster_size. It emits nothing if the store cannot
// be read. It is safe for concurrent use.
type Row struct {
	store barrier.Reader
	now   func() time.Time

	mu   sync.Mutex
	at   time.Time // when row was read
	row  barrier.Row
	read bool
}

// NewRow returns a collector that reads from store and uses now to expire its cache. The caller
// retains ownership of store.
func NewRow(store barrier.Reader, now func() time.Time) *Row { return &Row{store: store, now: now} }

// Describe sends no descriptors, because the rollout metrics are absent until the first rollout.
func (*Row) Describe(chan<- *prometheus.Desc) {}

// Collect emits the metrics. It caches the row for one second.
func (r *Row) Collect(out chan<- prometheus.Metric) {
	row, ok := r.current()
	if !ok {
		return
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	gauge(descRoster, float64(len(row.Roster.Members)))
	ro := row.Rollout
	if ro == nil {
		return
	}
	for _, s := range states {
		is := 0.0
		if s == ro.State {
			is = 1
		}
		gauge(descState, is, string(s))
	}
	acks := 0
	for _, seat := range row.Seats {
		if seat.Counts() && seat.Ballot.Vote == barrier.Acked {
			acks++
		}
	}
	gauge(descAcks, float64(acks))
	gauge(descEpoch, float64(ro.EpochSize))
}

// current returns the cached row, refreshing it if necessary. Concurrent scrapes share one read.
func (r *Row) current() (barrier.Row, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	if r.read && now.Sub(r.at) < maxAge && !now.Before(r.at) {
		return r.row, true
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	row, err := r.store.Current(ctx)
	if r.read = err == nil; r.read {
		r.row, r.at = row, now
	}
	return row, r.read
}
