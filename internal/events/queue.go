package events

import (
	"cmp"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/zone"
)

// Queue holds the events that wait to be sent or stored. When it is full, zones share it equally,
// and the rules and kinds of a zone share its part. It is safe for concurrent use.
type Queue struct {
	limit   int
	dropped func(zone.ID)

	mu    sync.Mutex
	items []queued // oldest first within a rule or kind, and fewer than twice the limit
}

type queued struct {
	zone  zone.ID
	event *Event
	rank  int
}

// NewQueue returns a Queue whose Take returns up to limit events. It calls dropped for each other
// event, with the Queue locked.
func NewQueue(limit int, dropped func(zone.ID)) *Queue { return &Queue{limit: limit, dropped: dropped} }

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

// trim selects events in turns: the newest of each rule or kind within a zone, and one of each zone.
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
	takeTurns(q.items, func(item queued) stratum { return stratum{item.zone, item.event.Kind, item.event.Rule.Key} })
	takeTurns(q.items, func(item queued) zone.ID { return item.zone })
	for _, item := range q.items[q.limit:] {
		q.dropped(item.zone)
	}
	q.items = slices.Delete(q.items, q.limit, len(q.items))
	slices.Reverse(q.items)
}

// takeTurns orders items so that the first of every group precedes the second of any, and so on.
func takeTurns[K comparable](items []queued, group func(queued) K) {
	seen := map[K]int{}
	for i, item := range items {
		k := group(item)
		items[i].rank = seen[k]
		seen[k]++
	}
	slices.SortStableFunc(items, func(a, b queued) int { return cmp.Compare(a.rank, b.rank) })
}
