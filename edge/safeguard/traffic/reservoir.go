package traffic

import (
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// Limits on samples.
const (
	maxSampleMemory = 16 << 20 // for all zones, with their exemplars
	maxZoneSamples  = 512      // requests, and separately queries
	maxSampleSize   = 16 << 10 // larger requests are not sampled
	maxSampleAge    = 15 * time.Minute
	itemOverhead    = 64 // an item, spare capacity in its slice and allocator rounding
)

// A reservoir is divided into strata: requests by host and path, and queries by name and type. Each
// stratum has its own sampling rate. Eviction takes from the largest stratum, so busy URLs do not
// displace rare ones. Writes have a second set of strata, so that no busy page hides them.
const (
	strataPerSet = 16
	strata       = 2 * strataPerSet
	maxShift     = 15
	// samplesPerShift is the mean number of samples after which a busy stratum halves its rate.
	samplesPerShift = 32
	// Pressure rises by one for every pressureStep samples taken since the last sweep. Higher
	// pressure makes strata halve their rates sooner.
	pressureStep = 1024
	maxPressure  = 8
	// After freeSamples in one sweep, the rate of all zones halves for every admitStep further
	// samples. That bounds the CPU time spent on sampling.
	freeSamples = 2048
	admitStep   = 256
)

// reservoir holds one zone's recent requests or queries. zoneState.mu guards all writes.
type reservoir struct {
	// shifts has four bits per stratum. A stratum with shift n samples one in 2^n.
	shifts [strata / strataPerSet]atomic.Uint64
	items  []item // oldest first
	bytes  int64
	owner  fair.Owner // is charged for bytes
	// parts is the number of contested owners times the reservoirs of this one, at the last sweep.
	parts int64
}

// isIdle reports whether a new reservoir would behave like res.
func (res *reservoir) isIdle() bool {
	for i := range res.shifts {
		if res.shifts[i].Load() != 0 {
			return false
		}
	}
	return len(res.items) == 0
}

// reservoirSlot holds a reservoir only while that is in use. On a node with very many zones, the
// sample memory has room for only some of them. zoneState.mu guards all writes.
type reservoirSlot struct{ atomic.Pointer[reservoir] }

func (slot *reservoirSlot) items() []item {
	if res := slot.Load(); res != nil {
		return res.items
	}
	return nil
}

// reservoirs yields the zone's reservoirs that are in use. s.mu must be held.
func (s *zoneState) reservoirs(yield func(*reservoirSlot, *reservoir) bool) {
	for _, slot := range [...]*reservoirSlot{&s.requests, &s.queries} {
		if res := slot.Load(); res != nil && !yield(slot, res) {
			return
		}
	}
}

// reservoirIn returns the reservoir in a slot of s, creating it if necessary. s.mu must be held.
func (r *Recorder) reservoirIn(s *zoneState, slot *reservoirSlot) *reservoir {
	if slot.Load() == nil {
		slot.Store(new(reservoir))
	}
	if !s.listed {
		s.listed = true
		r.sampledMu.Lock()
		r.sampled = append(r.sampled, s)
		r.sampledMu.Unlock()
	}
	return slot.Load()
}

type item struct {
	data string
	at   int64 // Unix nanoseconds
	// weight is the number of requests or queries that the item represents. It includes the weight
	// inherited from evicted items.
	weight  float32
	status  int16 // negated if the node itself generated the response; 0 if unknown
	stratum uint8
	shift   uint8
}

func (it *item) size() int64 { return int64(len(it.data)+len(it.data)/8) + itemOverhead }

// A sample is taken if it passes both admit and draw, neither of which writes shared memory.

// admit lowers the sampling rate of all zones to one in 2^shift once the node has taken too many
// samples. It avoids reading per-zone state, which would cause CPU cache misses on a node with many
// busy zones. taken is Recorder.taken, or takenWrites for a write.
func (r *Recorder) admit(taken *atomic.Int64) (shift uint8, ok bool) {
	shift = uint8(min(max((taken.Load()-freeSamples)/admitStep, 0), maxShift))
	return shift, r.oneIn(shift)
}

// draw decides at the stratum's rate whether to take a sample. admitted is the shift that admit
// returned. The overall chance of passing both steps is one in 2^shift.
func (r *Recorder) draw(slot *reservoirSlot, stratum, admitted uint8) (shift uint8, take bool) {
	if res := slot.Load(); res != nil {
		shift = res.shiftOf(stratum)
	}
	return admitted + shift, r.oneIn(shift)
}

func (res *reservoir) shiftOf(stratum uint8) uint8 {
	return uint8(res.shifts[stratum/strataPerSet].Load() >> (4 * (stratum % strataPerSet)) & maxShift)
}

// oneIn returns true with a probability of 2^-shift.
func (r *Recorder) oneIn(shift uint8) bool { return shift == 0 || r.random.Uint32()&(1<<shift-1) == 0 }

// insert adds a sample that draw selected.
func (r *Recorder) insert(owner fair.Owner, s *zoneState, slot *reservoirSlot, it item) {
	it.weight = float32(uint32(1) << it.shift)
	pressure := min(r.taken.Add(1)/pressureStep, maxPressure)
	if it.stratum >= strataPerSet {
		r.takenWrites.Add(1)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.optedOut {
		return
	}
	res := r.reservoirIn(s, slot)
	busy := pressure > 0 || len(res.items) >= maxZoneSamples/2
	if busy && res.shiftOf(it.stratum) < maxShift && r.random.IntN(samplesPerShift) < 1<<pressure {
		res.shifts[it.stratum/strataPerSet].Add(1 << (4 * (it.stratum % strataPerSet)))
	}
	for len(res.items) > 0 && res.owner != owner && !r.recharge(res, owner) {
		r.evict(s, res)
	}
	for res.owner = owner; !r.sampleBytes.Take(owner, it.size()); r.evict(s, res) {
		if len(res.items) == 0 {
			return
		}
	}
	if len(res.items) == 0 {
		r.reservoirs.Add(1)
	}
	res.items = append(res.items, it)
	res.bytes += it.size()
	r.trim(s, res)
}

// recharge moves the memory of res to a new owner, if that has room for it.
func (r *Recorder) recharge(res *reservoir, owner fair.Owner) bool {
	ok := r.sampleBytes.Take(owner, res.bytes)
	if ok {
		r.sampleBytes.Release(res.owner, res.bytes)
	}
	return ok
}

// countReservoirs returns the number of non-empty reservoirs of each contested owner.
func countReservoirs(states []*zoneState) map[fair.Owner]int64 {
	counts := map[fair.Owner]int64{}
	for _, s := range states {
		s.mu.Lock()
		for _, res := range s.reservoirs {
			if len(res.items) > 0 && res.owner.Contested() {
				counts[res.owner]++
			}
		}
		s.mu.Unlock()
	}
	return counts
}

// trim evicts items until res fits its share of the memory. The shares add up to three quarters of
// maxSampleMemory, which leaves space for exemplars and new zones. With several workspaces, half of that is divided
// equally between them, and half between all reservoirs.
func (r *Recorder) trim(s *zoneState, res *reservoir) {
	const shared = maxSampleMemory * 3 / 4
	share := shared / max(r.reservoirs.Load(), 1)
	if res.parts > 0 {
		share = (share + shared/res.parts) / 2
	}
	for len(res.items) > maxZoneSamples || len(res.items) > 1 && res.bytes > share {
		r.evict(s, res)
	}
}

// evict removes the oldest item of the largest stratum. The next item of that stratum inherits its
// weight.
func (r *Recorder) evict(s *zoneState, res *reservoir) {
	var sizes [strata]int
	largest := res.items[0].stratum
	for i := range res.items {
		stratum := res.items[i].stratum
		sizes[stratum]++
		if sizes[stratum] > sizes[largest] {
			largest = stratum
		}
	}
	inStratum := func(it item) bool { return it.stratum == largest }
	i := slices.IndexFunc(res.items, inStratum)
	if next := slices.IndexFunc(res.items[i+1:], inStratum); next >= 0 {
		res.items[i+1+next].weight += res.items[i].weight
	}
	r.retire(s, res.items[i])
	r.remove(res, i)
}

func (r *Recorder) remove(res *reservoir, i int) {
	res.bytes -= res.items[i].size()
	r.sampleBytes.Release(res.owner, res.items[i].size())
	switch res.items = slices.Delete(res.items, i, i+1); {
	case len(res.items) == 0:
		res.items = nil
		r.reservoirs.Add(-1)
	case cap(res.items) > 2*len(res.items):
		res.items = slices.Clone(res.items)
	}
}

// expire drops the samples that are older than maxSampleAge, or all samples if the zone has set
// no_replay. s.mu must be held.
func (r *Recorder) expire(s *zoneState) {
	for _, res := range s.reservoirs {
		oldest := r.now().Add(-maxSampleAge).UnixNano()
		for len(res.items) > 0 && (s.optedOut || res.items[0].at < oldest) {
			r.retire(s, res.items[0])
			r.remove(res, 0)
		}
	}
	r.trimExemplars(s)
}

// forgetFailures applies forgetFailure to the requests sampled since an undone change went live,
// on the hosts that it has affected.
func (r *Recorder) forgetFailures(s *zoneState, since time.Time, ofHost func(string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	res := s.requests.Load()
	if res == nil {
		return
	}
	for i := len(res.items) - 1; i >= 0; i-- {
		it := &res.items[i]
		if it.at < since.UnixNano() {
			continue
		}
		if request, _ := unpackRequest(it.data); ofHost(request.Host) && !it.forgetFailure() {
			r.remove(res, i)
		}
	}
}

// forgetFailure makes the status of a request unknown unless it succeeded, and reports whether to
// keep the sample. Replay assumes that an unknown status is a success. That would make blocking a
// scanner look harmful, so requests for missing pages are dropped instead.
func (it *item) forgetFailure() (keep bool) {
	keep = it.status != http.StatusNotFound
	if it.status < 0 || it.status >= http.StatusBadRequest {
		it.status = 0
	}
	return keep
}

// relax raises the sampling rates, so that they recover when traffic falls. If decay is set, it
// also halves the weights.
func (res *reservoir) relax(decay bool) {
	for i := range res.shifts {
		if shifts := res.shifts[i].Load(); shifts != 0 {
			res.shifts[i].Store(shifts >> 1 & 0x7777_7777_7777_7777) // halves each shift
		}
	}
	if decay {
		for i := range res.items {
			res.items[i].weight /= 2
		}
	}
}
