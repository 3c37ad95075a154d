package evidence

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

const (
	// SlotTime is the resolution of a Trend, and MaxSlots limits its length.
	SlotTime = 2 * time.Second
	MaxSlots = 32
	// Persistence is how long failures must continue before a bake rolls back. It is longer than a
	// restart of an origin.
	Persistence = 20 * time.Second
	// recoveryEvidence is the number of expected failures whose absence shows that an outage ended.
	recoveryEvidence = 5
	// pauseSlots is the number of slots whose requests one short pause of an origin can delay.
	pauseSlots = 2
)

// Trend holds the recent course of one kind of failure.
type Trend struct {
	// Slots holds the last periods that had traffic, oldest first.
	Slots []TrendSlot `json:"slots,omitempty"`
	// Repeated counts the requests that the node sent again with the previous configuration, and
	// those that failed there too. Repeating means that they are too few or too old to clear it.
	Repeated  verdict.Proportion `json:"repeated,omitzero"`
	Repeating bool               `json:"repeating,omitzero"`
	Inferred  bool               `json:"inferred,omitzero" doc:"Whether the node sent the front page, because it may not repeat the failed requests."`
	// Example is the method and path of a failed request, as in ImpactEffect.
	Example string `json:"example,omitempty"`
}

// TrendSlot counts the requests that began in one SlotTime.
type TrendSlot struct {
	AgeMS  int64  `json:"age_ms"` // at the time of the report
	Total  uint64 `json:"total"`
	Blamed uint64 `json:"blamed,omitzero"`
	// Clients is a bitmap of the buckets of the blamed requests, in base 10.
	Clients uint64 `json:"clients,omitzero,string"`
}

// sinceFirstFailure adds up the slots from the first that has a blamed failure.
func sinceFirstFailure(slots []TrendSlot) (p verdict.Proportion) {
	for _, s := range slots {
		p.Failed += s.Blamed
		if p.Failed > 0 {
			p.Total += s.Total
		}
	}
	return p
}

// course is a Trend of all nodes.
type course struct {
	slots     map[int64]TrendSlot // by the number of SlotTimes since 1970
	repeated  verdict.Proportion
	repeating bool
	cleared   bool // one node has enough control requests, whether or not others are repeating
	// These say whether the control of any node is the front page, or consists of failed requests.
	byFrontPage, byRequests bool
	example                 string
	// inBursts means that successes between the failures are expected, and do not show a recovery.
	inBursts bool
}

// courses holds a course for each key.
type courses map[string]course

func (all courses) add(trends map[string]Trend, reported time.Time) {
	for key, t := range trends {
		c := all[key]
		if c.slots == nil {
			c.slots = map[int64]TrendSlot{}
		}
		for _, s := range limit(t.Slots, MaxSlots) {
			at := reported.Add(-time.Duration(s.AgeMS)*time.Millisecond).Round(SlotTime).UnixMilli() / SlotTime.Milliseconds()
			sum := c.slots[at]
			c.slots[at] = TrendSlot{Total: sum.Total + s.Total, Blamed: sum.Blamed + s.Blamed, Clients: sum.Clients | s.Clients}
		}
		c.repeated.Failed += t.Repeated.Failed
		c.repeated.Total += t.Repeated.Total
		c.repeating, c.example = c.repeating || t.Repeating, cmp.Or(c.example, t.Example)
		if t.Repeated.Total > 0 {
			c.cleared = c.cleared || !t.Repeating
			c.byFrontPage = c.byFrontPage || t.Inferred
			c.byRequests = c.byRequests || !t.Inferred
		}
		all[key] = c
	}
}

// inOrder returns the slots, oldest first.
func (c course) inOrder() (slots []TrendSlot) {
	for _, at := range slices.Sorted(maps.Keys(c.slots)) {
		slots = append(slots, c.slots[at])
	}
	return slots
}

// mayBePause reports whether one pause of the origin can explain the delays. It holds up all requests
// at once, which the sequential test would take for independent failures. ended means that later
// requests were prompt again.
func (c course) mayBePause() (may, ended bool) {
	delayed, promptSince := 0, 0
	for _, s := range c.inOrder() {
		promptSince++
		if s.Blamed > 0 {
			delayed++
			promptSince = 0
		}
	}
	// The last slot holds only the requests that have finished, and so can lack the slow ones.
	return delayed > 0 && delayed <= pauseSlots, promptSince > 1
}

// apartFrom returns the course of a path group without the slots in which much of the rest of its
// host failed too. The host has more requests, so it shows better when such an outage ends.
func (c course) apartFrom(host course) course {
	c.slots = maps.Clone(c.slots)
	maps.DeleteFunc(c.slots, func(at int64, own TrendSlot) bool {
		whole := host.slots[at]
		return 4*minus(whole.Blamed, own.Blamed) > minus(whole.Total, own.Total)
	})
	return c
}

// lasting returns the outcomes since the start of the present run of failures. They are empty unless
// the run has lasted for Persistence, and has hit two clients besides the most frequent one.
// clients counts the failures blamed on the change, by client. It determines what share of the
// failures counts as evidence.
func (c course) lasting(clients *ClientCounts) verdict.Proportion {
	if len(c.slots) == 0 {
		return verdict.Proportion{}
	}
	var seen ClientCounts
	times := make([]int64, 0, len(c.slots))
	for at, s := range c.slots {
		times = append(times, at)
		for rest := s.Clients; rest != 0; rest &= rest - 1 {
			seen[bits.TrailingZeros64(rest)]++
		}
	}
	slices.Sort(times)
	frequent := uint64(1) << slices.Index(seen[:], slices.Max(seen[:]))
	all, kept := clients.Weigh()
	weigh := func(s TrendSlot) (failed, total float64) {
		switch others := uint64(bits.OnesCount64(s.Clients &^ frequent)); {
		case s.Clients&frequent == 0:
			failed = float64(s.Blamed)
		case others < 2:
			failed = float64(others)
		default:
			failed = max(float64(s.Blamed)*float64(kept)/float64(max(all, 1)), float64(others))
		}
		return failed, float64(minus(s.Total, s.Blamed)) + failed
	}
	// Weighting each slot by its failures gives the rate during the failures, not the average.
	var rate, weights float64
	for _, at := range times {
		if failed, total := weigh(c.slots[at]); c.inBursts {
			rate, weights = rate+failed, weights+total
		} else if failed > 0 {
			rate, weights = rate+failed*failed/total, weights+failed
		}
	}
	rate /= max(weights, 1)
	var failures, requests, missed float64
	var run verdict.Proportion
	var failing []int64
	var hit uint64
	for _, at := range slices.Backward(times) {
		failed, total := weigh(c.slots[at])
		failures, requests = failures+failed, requests+total
		if failed > 0 && failed >= rate*total/4 {
			run = verdict.Proportion{Failed: uint64(failures), Total: uint64(requests)}
			failing, hit, missed = append(failing, at), hit|c.slots[at].Clients, 0
		} else if missed += rate * total; missed >= recoveryEvidence {
			break
		}
	}
	if bits.OnesCount64(hit&^frequent) < 2 || time.Duration(failing[0]-failing[len(failing)-1])*SlotTime < Persistence {
		return verdict.Proportion{}
	}
	return run
}
