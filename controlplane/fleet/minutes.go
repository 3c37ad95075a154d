package fleet

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/watch"
)

const (
	// maxTrafficZones limits the zones that one control plane counts in a minute.
	maxTrafficZones = 10_000
	// maxEarlyTrafficZones is the size up to which a minute is also stored before it has ended.
	maxEarlyTrafficZones = 200
	// idleFlushInterval applies after a minute without reports.
	idleFlushInterval = 10 * time.Second
)

// minuteSums adds up reports by zone for the current minute and the previous one. The zero value is
// empty.
type minuteSums[K comparable, V any] struct {
	mu      sync.Mutex
	minutes map[int64]*minuteSum[K, V]
	addedAt watch.Value[time.Time] // of the last report
}

type minuteSum[K comparable, V any] struct {
	zones          map[K]V
	reports, saved int
}

// add adds a report to the current minute. sum receives the number of zones that the minute has, and
// must not modify its arguments.
func (s *minuteSums[K, V]) add(now int64, report map[K]V, sum func(a, b V, zones int) V) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.minutes[now] == nil {
		previous := s.minutes[now-1]
		s.minutes = map[int64]*minuteSum[K, V]{now - 1: previous, now: {zones: map[K]V{}}}
	}
	m := s.minutes[now]
	m.reports++
	s.noteReport()
	for id, counts := range report {
		if old, known := m.zones[id]; known || len(m.zones) < maxTrafficZones {
			m.zones[id] = sum(old, counts, len(m.zones))
		}
	}
}

// noteReport makes flushEvery use its normal interval.
func (s *minuteSums[K, V]) noteReport() { s.addedAt.Store(new(time.Now())) }

// flush calls put for each minute that has changed. It skips a large current minute unless all is
// set. Calls must not overlap.
func (s *minuteSums[K, V]) flush(now int64, all bool, put func(minute int64, zones map[K]V) error) error {
	for _, minute := range []int64{now - 1, now} {
		s.mu.Lock()
		m := s.minutes[minute]
		if m == nil || m.saved == m.reports || !all && minute == now && len(m.zones) > maxEarlyTrafficZones {
			s.mu.Unlock()
			continue
		}
		zones, reports := maps.Clone(m.zones), m.reports
		s.mu.Unlock()
		if err := put(minute, zones); err != nil {
			return err
		}
		m.saved = reports // only flush uses this field
	}
	return nil
}

// flushEvery calls flush at an interval until ctx is done, and then a last time.
func (s *minuteSums[K, V]) flushEvery(ctx context.Context, interval time.Duration, flush func(ctx context.Context, last bool)) {
	for last := false; !last; {
		pause := interval
		var added <-chan struct{}
		if at := s.addedAt.Load(); at == nil || time.Since(*at) > time.Minute {
			pause, added = idleFlushInterval, s.addedAt.Changed(at)
		}
		select {
		case <-ctx.Done():
			last = true
		case <-added:
			continue
		case <-idle.After(pause):
		}
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), model.FlushTimeout)
		flush(limited, last)
		cancel()
	}
}
