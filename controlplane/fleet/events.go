package fleet

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/events"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

const (
	eventFlushInterval  = time.Second
	eventExpiryInterval = 5 * time.Minute
	// maxFlushedEvents limits the events that one control plane stores in an eventFlushInterval.
	maxFlushedEvents = 500
	// The zones of one minute share sharedCounts, but each can have minZoneCounts.
	sharedCounts  = 100_000
	minZoneCounts = 16
)

// EventStore holds the events and request counts of zones.
type EventStore interface {
	events.Store
	// Requests returns the request counts of some zones from a minute on.
	Requests(ctx context.Context, ids []zone.ID, from int64) (map[zone.ID]events.Minutes, error)
}

// Events stores the nodes' events and request counts in batches, so that database writes grow with
// neither the fleet nor a flood.
type Events struct {
	store    EventStore
	history  CountHistory
	clock    *model.Clock
	log      *slog.Logger
	resolver *access.Resolver
	rulesets edit.Accessor[[]zone.Rule]
	settings edit.Accessor[zone.Settings]
	writer   string

	// The queue needs the owners of zones only when it overflows, so they are read only then.
	zones   Store
	owners  fair.Owners
	crowded atomic.Bool // the queue has dropped events since the last flush

	queue   *events.Queue
	minutes minuteSums[zone.ID, events.Counts]
}

func newEvents(c Config, resolver *access.Resolver, zones *edit.Zones) *Events {
	s := &Events{
		store: c.Events, zones: c.Store, clock: c.Clock, log: c.Log, resolver: resolver, writer: model.NewID(),
		history: c.CountHistory, rulesets: edit.ObjectsOf(zones, kinds.Ruleset), settings: edit.ObjectsOf(zones, kinds.Settings),
	}
	s.queue = events.NewQueue(maxFlushedEvents, &s.owners, func(id zone.ID) {
		s.crowded.Store(true)
		s.count(map[zone.ID]events.Counts{id: {SampledOut: 1}})
	})
	return s
}

func (s *Events) minute() int64 { return s.clock.DatabaseNow().Unix() / 60 }

// firstMinute returns the start of the last hour.
func (s *Events) firstMinute() int64 { return s.minute() - trafficMinutes + 1 }

func (s *Events) count(report map[zone.ID]events.Counts) {
	s.minutes.add(s.minute(), report, func(a, b events.Counts, zones int) events.Counts {
		return events.Sum(a, b, min(max(sharedCounts/(zones+1), minZoneCounts), events.MaxZoneCounts))
	})
}

// Report accepts a node's report.
func (s *Events) Report(p model.Principal, r events.Report) error {
	if err := model.RequireNode(p); err != nil {
		return err
	}
	if err := r.Normalize(); err != nil {
		return model.Malformed("", "report", "events_malformed", "%v", err)
	}
	for id, list := range r.Events {
		s.queue.Add(id, list...)
	}
	s.minutes.noteReport()
	now := s.clock.DatabaseNow().UTC().Truncate(time.Second)
	for _, c := range r.Counts {
		for i := range c.Failures {
			c.Failures[i].First, c.Failures[i].Last = now, now
		}
	}
	if len(r.Counts) > 0 {
		s.count(r.Counts)
	}
	return nil
}

// Run stores the reports and deletes expired rows until ctx is done.
func (s *Events) Run(ctx context.Context) {
	counted, expired, failing := time.Now(), time.Now(), false
	s.minutes.flushEvery(ctx, eventFlushInterval, func(ctx context.Context, last bool) {
		err := s.storeEvents(ctx)
		if last || time.Since(counted) >= trafficFlushInterval {
			counted = time.Now()
			err = errors.Join(err, s.minutes.flush(s.minute(), last, func(minute int64, zones map[zone.ID]events.Counts) error {
				return s.store.PutCounts(ctx, s.writer, minute, zones)
			}))
		}
		if time.Since(expired) >= eventExpiryInterval {
			expired = time.Now()
			err = errors.Join(err, s.expire(ctx))
		}
		if err != nil && !failing {
			s.log.Warn("could not store request events", "error", err)
		}
		failing = err != nil
	})
}

func (s *Events) storeEvents(ctx context.Context) error {
	batch := s.queue.Take()
	if len(batch) == 0 {
		return nil
	}
	err := s.store.Add(ctx, s.clock.DatabaseNow(), batch)
	if err != nil {
		for id, list := range batch {
			s.queue.Add(id, list...)
		}
		return err
	}
	if !s.crowded.Swap(false) {
		return nil
	}
	// A zone of unknown ownership has a turn of its own, so it soon appears in a batch.
	owners, err := s.zones.ZoneOwners(ctx, slices.Collect(maps.Keys(batch)))
	for id, workspace := range owners {
		s.owners.Set(id, workspace)
	}
	return err
}

// RecentRequests returns the request counts of some zones in the last minutes. It checks no permission.
func (s *Events) RecentRequests(ctx context.Context, ids []zone.ID, minutes int64) (map[zone.ID]events.Minutes, error) {
	return s.store.Requests(ctx, ids, s.minute()-minutes+1)
}
