package traffic

import (
	"encoding/binary"
	"hash/maphash"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/safeguard/restrictive"
)

// Limits on fingerprints.
const (
	hashedBody     = 16 << 10 // bytes at the start of a body
	maxHeaderBytes = 8 << 10  // beyond this, only names are recorded, up to twice as much
	// minOpen is the age from which a request without a response is sampled while it waits.
	minOpen = 100 * time.Millisecond
	// maxOpen limits the open requests of one stratum that Samples returns.
	maxOpen = 16
)

// bodySeed makes body hashes comparable only within this process.
var bodySeed = maphash.MakeSeed()

// Response is the fingerprint of a response as the backend sent it, before response rules.
type Response struct {
	// Status is 0 if no backend has responded. For a cache hit, it is that of the cached response.
	Status int
	// Header has every name, but empty values except for the headers that replay interprets.
	Header http.Header
	// Size is the length of the body so far. Hash covers its start, and is 0 unless the body is
	// complete.
	Size int64
	Hash uint64
	// Wait is the time that the origin took to send its headers, and Idle the longest time without
	// data in the body or tunnel.
	Wait, Idle time.Duration
}

// interpreted reports whether replay needs the value of a response header.
func interpreted(name string) bool {
	switch name {
	case "Cache-Control", "Cdn-Cache-Control", "Date", "Etag", "Expires", "Last-Modified", "Pragma", "Vary",
		"Content-Type", "Content-Encoding", "Content-Language", "Content-Disposition", "Location", "Strict-Transport-Security":
		return true
	}
	return strings.HasPrefix(name, "Access-Control-") || restrictive.Find(name) != nil
}

// Fingerprint records the response to a sampled request. It is safe for concurrent use. A request
// that is not sampled has a nil Fingerprint, which callers must check for.
type Fingerprint struct {
	now        func() time.Time
	request    item
	prev, next *Fingerprint // in zoneState.open, guarded by zoneState.mu

	mu         sync.Mutex
	status     int
	header     string
	size       int64
	hash       maphash.Hash
	complete   bool
	cached     bool // the cache replaced the upstream response, whose body is discarded
	wait, idle time.Duration
	idleSince  time.Time // zero unless the node is waiting for data
}

// Head records the status and headers of a backend's response. It replaces an earlier response.
func (f *Fingerprint) Head(status int, h http.Header) {
	b := make([]byte, 0, 1024)
	for name, values := range h {
		b = appendHeader(b, name, values)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.begin(status, b)
}

// Cached records a response from the cache, unless the request itself has just fetched it. complete
// reports whether o has its body.
func (f *Fingerprint) Cached(o *cache.Object, complete bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.status == o.Status {
		return
	}
	b := make([]byte, 0, 1024)
	for _, field := range o.Fields {
		b = appendHeader(b, field.Name, field.Values)
	}
	f.begin(o.Status, b)
	if f.cached = true; complete {
		f.write(o.Body)
		f.complete = true
	}
}

func appendHeader(b []byte, name string, values []string) []byte {
	for _, v := range values {
		if !interpreted(name) || len(b)+len(v) > maxHeaderBytes {
			v = ""
		}
		if len(b)+len(name) < 2*maxHeaderBytes {
			b = appendField(appendField(b, name), v)
		}
	}
	return b
}

func (f *Fingerprint) begin(status int, header []byte) {
	f.status, f.header, f.size, f.complete = status, string(header), 0, false
	f.hash.SetSeed(bodySeed)
}

// Waited records how long the origin took to send its headers.
func (f *Fingerprint) Waited(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.wait = d
}

// Body records the next part of the body, and ends an idle period.
func (f *Fingerprint) Body(p []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.endIdle(); !f.cached {
		f.write(p)
	}
}

func (f *Fingerprint) write(p []byte) {
	if f.size < hashedBody {
		_, _ = f.hash.Write(p[:min(len(p), hashedBody-int(f.size))]) // never fails
	}
	f.size += int64(len(p))
}

// Unhashed returns how many more bytes of the body f must see. f may be nil.
func Unhashed(f *Fingerprint) int64 {
	if f == nil {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return max(0, hashedBody-f.size)
}

// SkipBody records that n further bytes go to the client without passing through Body. The time that
// this takes is not idle. f may be nil.
func SkipBody(f *Fingerprint, n int64) {
	if f == nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endIdle()
	f.size += n
}

// Await starts an idle period, and ends the previous one. Time spent on writing to a slow client is
// not idle, so call it after each write.
func (f *Fingerprint) Await() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endIdle()
	f.idleSince = f.now()
}

// Complete records that Body has received the whole body.
func (f *Fingerprint) Complete() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.endIdle()
	f.complete = true
}

func (f *Fingerprint) endIdle() {
	if !f.idleSince.IsZero() {
		f.idle, f.idleSince = max(f.idle, f.now().Sub(f.idleSince)), time.Time{}
	}
}

// pack returns the sample's data: the request, followed by the response so far. If the request is
// open and has no response, its wait so far is recorded.
func (f *Fingerprint) pack(open bool) (data string, status int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	wait, idle := f.wait, f.idle
	if !f.idleSince.IsZero() {
		idle = max(idle, f.now().Sub(f.idleSince))
	}
	if open && f.status == 0 {
		wait = f.now().Sub(time.Unix(0, f.request.at))
	}
	var hash uint64
	if f.complete {
		hash = f.hash.Sum64() | 1
	}
	r := Response{Status: f.status, Size: f.size, Hash: hash, Wait: wait, Idle: idle}
	return f.request.data + string(r.packNumbers()) + f.header, f.status
}

// packNumbers encodes r without its headers, which follow in a sample.
func (r *Response) packNumbers() []byte {
	b := make([]byte, 0, 5*binary.MaxVarintLen64)
	for _, n := range [...]uint64{uint64(r.Status), uint64(r.Size), r.Hash, uint64(max(r.Wait, 0)), uint64(r.Idle)} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// Response decodes the fingerprint of a sampled request's response. The caller owns the result.
func (s *Sample) Response() Response {
	_, data := cutField(s.data)
	next := func() uint64 {
		n, length := binary.Uvarint([]byte(data[:min(len(data), binary.MaxVarintLen64)]))
		data = data[length:]
		return n
	}
	r := Response{Status: int(next()), Size: int64(next()), Hash: next(), Wait: time.Duration(next()), Idle: time.Duration(next())}
	r.Header = unpackHeader(data)
	return r
}

// beginSample adds a request to the zone's open requests.
func (r *Recorder) beginSample(s *zoneState, request item) *Fingerprint {
	f := &Fingerprint{now: r.now, request: request}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.next, s.open = s.open, f; f.next != nil {
		f.next.prev = f
	}
	return f
}

// endSample removes f from the zone's open requests, and returns the sample's data.
func (s *zoneState) endSample(f *Fingerprint) string {
	s.mu.Lock()
	if f.next != nil {
		f.next.prev = f.prev
	}
	if f.prev != nil {
		f.prev.next = f.next
	} else {
		s.open = f.next
	}
	s.mu.Unlock()
	data, _ := f.pack(false)
	return data
}

// openItems returns the oldest of the requests that are still open, such as tunnels, streams and
// long polls. s.mu must be held.
func (r *Recorder) openItems(s *zoneState) (items []item) {
	f := s.open
	for f != nil && f.next != nil {
		f = f.next
	}
	var counts [strata]int
	for newest := r.now().Add(-minOpen).UnixNano(); f != nil && !s.optedOut; f = f.prev {
		it := f.request
		if counts[it.stratum] == maxOpen {
			continue
		}
		data, status := f.pack(true)
		if status == 0 && it.at > newest {
			continue
		}
		counts[it.stratum]++
		it.data, it.status, it.weight = data, int16(status), float32(uint32(1)<<it.shift)
		items = append(items, it)
	}
	return items
}
