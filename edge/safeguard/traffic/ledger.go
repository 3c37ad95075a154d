package traffic

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// MaxRepeated is the number of failed requests of each kind that a ledger keeps for repeating.
const MaxRepeated = 3

// ledger attributes the failures of a host, a path group or a zone's DNS to a change.
type ledger struct {
	entries map[string]*entry // by the keys of evidence.TrafficCounts.Blame
	slots   []slot            // oldest first
}

type entry struct {
	evidence.Blame
	returning evidence.ClientCounts
	example   string
	failed    []failedRequest // of different clients, oldest first
}

type failedRequest struct {
	bucket uint8
	packed string
}

// slot counts the requests that began in one evidence.SlotTime.
type slot struct {
	number               int64
	requests, handshakes uint64
	blamed               map[string]slotFailures
}

type slotFailures struct{ count, clients uint64 }

// failure is one way in which a request, handshake or query failed.
type failure struct {
	key               string
	blamed, returning bool
}

// outcome is a finished request, handshake or query.
type outcome struct {
	began     time.Time
	handshake bool
	bucket    uint8
	crowded   bool // bucket stands for the request, because many visitors share its address
	failures  []failure
	example   string // the method and path, if a failure is blamed
	packed    string // the request, if it can be repeated
}

func (o *outcome) blamed() bool {
	return slices.ContainsFunc(o.failures, func(f failure) bool { return f.blamed })
}

func (l *ledger) add(o *outcome) {
	s := l.slot(o.began)
	if o.handshake {
		s.handshakes++
	} else {
		s.requests++
	}
	for _, f := range o.failures {
		e := l.entry(f.key)
		if e.Examined++; !f.blamed {
			continue
		}
		if e.Clients.Count(o.bucket); f.returning {
			e.returning.Count(o.bucket)
		}
		if o.crowded {
			e.Crowded++
		}
		e.example = o.example
		if o.packed != "" {
			e.failed = append(slices.DeleteFunc(e.failed, func(r failedRequest) bool { return r.bucket == o.bucket }), failedRequest{o.bucket, o.packed})
			e.failed = slices.Delete(e.failed, 0, max(len(e.failed)-MaxRepeated, 0))
		}
		if s.blamed == nil {
			s.blamed = map[string]slotFailures{}
		}
		s.blamed[f.key] = slotFailures{s.blamed[f.key].count + 1, s.blamed[f.key].clients | 1<<o.bucket}
	}
}

func (l *ledger) entry(key string) *entry {
	if l.entries == nil {
		l.entries = map[string]*entry{}
	}
	if l.entries[key] == nil {
		l.entries[key] = new(entry)
	}
	return l.entries[key]
}

// slot returns the slot for a time. If that is older than all that are kept, nothing retains it.
func (l *ledger) slot(at time.Time) *slot {
	number := at.UnixNano() / int64(evidence.SlotTime)
	i, found := slices.BinarySearchFunc(l.slots, number, func(s slot, n int64) int { return cmp.Compare(s.number, n) })
	switch {
	case found:
	case len(l.slots) < evidence.MaxSlots:
		l.slots = slices.Insert(l.slots, i, slot{number: number})
	case i == 0:
		return new(slot)
	default:
		i--
		l.slots = slices.Insert(slices.Delete(l.slots, 0, 1), i, slot{number: number})
	}
	return &l.slots[i]
}

// with returns l with outcomes that are not final. It does not modify l.
func (l *ledger) with(pending []*outcome) *ledger {
	if len(pending) == 0 {
		return l
	}
	c := &ledger{slots: slices.Clone(l.slots)}
	for key, e := range l.entries {
		own := c.entry(key)
		*own = *e
		own.failed = slices.Clone(e.failed)
	}
	for i := range c.slots {
		c.slots[i].blamed = maps.Clone(c.slots[i].blamed)
	}
	for _, o := range pending {
		c.add(o)
	}
	return c
}

// report adds the blame to c, whose Changed must be complete, and returns the trends.
func (l *ledger) report(c *evidence.TrafficCounts, now time.Time) (trends map[string]evidence.Trend) {
	for key, e := range l.entries {
		if i := slices.IndexFunc(c.Changed, func(d evidence.ChangedDecision) bool { return evidence.DecisionKey(d.Signal, d.Cause) == key }); i >= 0 {
			c.Changed[i].Blame, c.Changed[i].Returning = e.Blame, e.returning
		} else if c.Blame == nil {
			c.Blame = map[string]evidence.Blame{key: e.Blame}
		} else {
			c.Blame[key] = e.Blame
		}
		if e.Clients == (evidence.ClientCounts{}) {
			continue
		}
		if trends == nil {
			trends = map[string]evidence.Trend{}
		}
		trends[key] = evidence.Trend{Example: e.example, Slots: l.course(key, now)}
	}
	return trends
}

// course returns the slots for a key, or nil if none has a blamed failure.
func (l *ledger) course(key string, now time.Time) (slots []evidence.TrendSlot) {
	if !slices.ContainsFunc(l.slots, func(s slot) bool { return s.blamed[key].count > 0 }) {
		return nil
	}
	for _, s := range l.slots {
		total := s.requests
		if key == string(evidence.HandshakeFailures) {
			total = s.handshakes
		}
		age := now.Sub(time.Unix(0, s.number*int64(evidence.SlotTime)))
		slots = append(slots, evidence.TrendSlot{AgeMS: age.Milliseconds(), Total: total, Blamed: s.blamed[key].count, Clients: s.blamed[key].clients})
	}
	return slots
}
