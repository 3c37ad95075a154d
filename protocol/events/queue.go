package events

import (
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// Queue holds the events that wait to be sent or stored. When it is full, workspaces share it
// equally. Zones share their workspace's part, and rules and kinds their zone's. It is safe for
// concurrent use.
type Queue struct {
	limit   int
	owners  *fair.Owners
	dropped func(zone.ID)

	mu    sync.Mutex
	items []queued // oldest first within a rule or kind, and fewer than twice the limit
}

type queued struct {
	zone  zone.ID
	event *Event
}

// NewQueue returns a Queue whose Take returns up to limit events. It calls dropped for each other
// event, with the Queue locked. owners may be nil.
func NewQueue(limit int, owners *fair.Owners, dropped func(zone.ID)) *Queue {
	return &Queue{limit: limit, owners: owners, dropped: dropped}
}

// Add appends events of a zone.
func (q *Queue) Add(id zone.ID, events ...Event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range events {
		if q.items = append(q.items, queued{zone: id, event: &e}); len(q.items) >= 2*q.limit {
			q.trim()
		}
	}
}

// Take empties the queue.
func (q *Queue) Take() map[zone.ID][]Event {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.trim()
	taken := map[zone.ID][]Event{}
	for _, item := range q.items {
		taken[item.zone] = append(taken[item.zone], *item.event)
	}
	q.items = nil
	return taken
}

// trim selects events in turns: the newest of each rule or kind within a zone, one of each zone
// within a workspace, and one of each workspace.
func (q *Queue) trim() {
	if len(q.items) <= q.limit {
		return
	}
	type stratum struct {
		zone zone.ID
		kind Kind
		rule string
	}
	slices.Reverse(q.items)
	fair.Interleave(q.items, func(item queued) stratum { return stratum{item.zone, item.event.Kind, item.event.Rule.Key} })
	fair.Interleave(q.items, func(item queued) zone.ID { return item.zone })
	fair.Interleave(q.items, func(item queued) fair.Owner { return q.owners.Of(item.zone) })
	for _, item := range q.items[q.limit:] {
		q.dropped(item.zone)
	}
	q.items = slices.Delete(q.items, q.limit, len(q.items))
	slices.Reverse(q.items)
}
