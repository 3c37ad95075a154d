package traffic

import (
	"cmp"
	"encoding/binary"
	"iter"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// Request is a request as the node received it, with a normalised target and without its body.
type Request struct {
	Method, Host, Path, Query string
	ProtoMajor, ProtoMinor    int
	Header                    http.Header
	ContentLength             int64
	Peer                      netip.Addr
	SNI                       string
	TLSVersion                uint16 // 0 for plain HTTP
	// RawHost and RawTarget are the host and target as the client sent them. Each may be empty if
	// it equals the normalised form.
	RawHost, RawTarget string
	// Unguarded makes Send skip the site's authentication, blocks and redirects, as a health check
	// does. The reply then has neither headers nor a body. No sample has it.
	Unguarded bool
}

// Target returns the request target as the client sent it.
func (r *Request) Target() string { return cmp.Or(r.RawTarget, requesttarget.Join(r.Path, r.Query)) }

// pack encodes r as one field, which shares no memory with the connection. It returns "" if r is
// too large.
func (r *Request) pack() string {
	b := make([]byte, 2, 1024)
	field := func(s string) { b = appendField(b, s) }
	b = binary.BigEndian.AppendUint16(append(b, byte(r.ProtoMajor), byte(r.ProtoMinor)), r.TLSVersion)
	for _, s := range [...]string{r.Method, r.Host, r.Path, r.Query, r.SNI, r.RawHost, r.RawTarget, strconv.FormatInt(r.ContentLength, 10)} {
		field(s)
	}
	field(string(r.Peer.AsSlice()))
	for name, values := range r.Header {
		for _, v := range values {
			field(name)
			field(v)
		}
	}
	if len(b) > maxSampleSize {
		return ""
	}
	binary.BigEndian.PutUint16(b, uint16(len(b)-2))
	return string(b)
}

func appendField(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

func cutField(data string) (field, rest string) {
	n := 2 + int(uint16At(data))
	return data[2:n], data[n:]
}

// packedHeaders yields the name and value of each header in data.
func packedHeaders(data string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for rest := data; rest != ""; {
			var name, value string
			name, rest = cutField(rest)
			value, rest = cutField(rest)
			if !yield(name, value) {
				return
			}
		}
	}
}

func unpackHeader(data string) http.Header {
	h := http.Header{}
	for name, value := range packedHeaders(data) {
		h[name] = append(h[name], value)
	}
	return h
}

func uint16At(s string) uint16 { return uint16(s[0])<<8 | uint16(s[1]) }

// Sample is a recorded request or query.
type Sample struct {
	At time.Time
	// Every is the sampling interval when the sample was taken: n means one in n. Volume estimates
	// how many recent requests or queries the sample represents.
	Every, Volume float64
	// Evicted is a ratio for the sample's stratum: the requests whose samples were evicted, divided by
	// those that the remaining samples represent.
	Evicted float64
	// Status is the response status of a request, or 0 if it came from a change that was undone or
	// has not arrived yet. Local means that the node itself generated the response.
	Status int
	Local  bool
	// Exemplar marks a successful request that has left the recent sample, and may be days old. Its
	// credentials are redacted. It shows that such requests exist, but not how many there are.
	Exemplar bool
	// Learned is the entry of the zone's list that an exemplar was made from, or nil. Such a request
	// can have failed, and has neither its client's address nor its query.
	Learned *learned.Entry

	data string
}

// Request decodes a sampled request. The caller owns the result.
func (s *Sample) Request() Request {
	r, headers := unpackRequest(s.data)
	r.Header = unpackHeader(headers)
	return r
}

// unpackRequest decodes the request in a sample's data, except for its headers.
func unpackRequest(data string) (r Request, headers string) {
	data, _ = cutField(data)
	r = Request{ProtoMajor: int(data[0]), ProtoMinor: int(data[1]), TLSVersion: uint16At(data[2:])}
	data = data[4:]
	next := func() (field string) {
		field, data = cutField(data)
		return field
	}
	r.Method, r.Host, r.Path, r.Query, r.SNI = next(), next(), next(), next(), next()
	r.RawHost, r.RawTarget = next(), next()
	r.ContentLength, _ = strconv.ParseInt(next(), 10, 64)
	r.Peer, _ = netip.AddrFromSlice([]byte(next()))
	return r, data
}

// usedHTTPS reports whether the client of r used HTTPS, to the node or to a proxy in front of it.
// Its arguments are the results of unpackRequest.
func usedHTTPS(r *Request, headers string) bool {
	if r.TLSVersion != 0 {
		return true
	}
	for name, value := range packedHeaders(headers) {
		if name == "X-Forwarded-Proto" {
			return value == "https"
		}
	}
	return false
}

// Question decodes a sampled query. The name is in wire format.
func (s *Sample) Question() (name []byte, qtype uint16) {
	_, rest := cutField(s.data)
	return []byte(rest[2:]), uint16At(rest)
}

// Resolver returns the address that sent a sampled query, if it is known.
func (s *Sample) Resolver() netip.Addr {
	field, _ := cutField(s.data)
	a, _ := netip.AddrFromSlice([]byte(field))
	return a
}

// Samples returns the recent requests and queries of z, oldest first. Learned entries and exemplars
// precede them, and requests that are still open come last.
func (r *Recorder) Samples(z *edge.Zone) (requests, queries []Sample) {
	s := r.existing(z)
	if s == nil {
		return nil, nil
	}
	s.mu.Lock()
	r.expire(s)
	web, dns := slices.Concat(s.requests.items(), r.openItems(s)), slices.Clone(s.queries.items())
	var kept []exemplar
	if s.exemplars != nil {
		kept = slices.Clone(s.exemplars.items)
	}
	s.mu.Unlock()
	requests, queries = append(exemplarSamples(kept, web), samplesOf(web)...), samplesOf(dns)
	learnedRequests, learnedQueries := learnedSamples(s.entries(), requests, queries)
	return append(learnedRequests, requests...), append(learnedQueries, queries...)
}

// samplesOf converts items to samples. Each sample's Volume is the mean weight of its stratum.
func samplesOf(items []item) []Sample {
	var weight, covered, count [strata]float64
	for _, it := range items {
		weight[it.stratum] += float64(it.weight)
		covered[it.stratum] += float64(uint32(1) << it.shift)
		count[it.stratum]++
	}
	out := make([]Sample, len(items))
	for i, it := range items {
		out[i] = Sample{
			At: time.Unix(0, it.at), Every: float64(uint32(1) << it.shift), Volume: weight[it.stratum] / count[it.stratum],
			Evicted: max(weight[it.stratum]/covered[it.stratum]-1, 0),
			Status:  int(max(it.status, -it.status)), Local: it.status < 0, data: it.data,
		}
	}
	return out
}

// Query is QueryFrom for an unknown resolver.
func (r *Recorder) Query(z *edge.Zone, node int, name []byte, qtype uint16) {
	QueryFrom(r, netip.Addr{}, z, node, name, qtype)
}

// QueryFrom offers a query for sampling. node is the name's index in z, or -1 if it does not exist.
// Names that do not exist share one stratum, so that a flood of them displaces nothing else.
func QueryFrom(r *Recorder, resolver netip.Addr, z *edge.Zone, node int, name []byte, qtype uint16) {
	r.offerQuery(resolver, z, node, name, qtype, false)
}

// RecordQuery combines CountQuery and QueryFrom, at less cost.
func RecordQuery(r *Recorder, resolver netip.Addr, z *edge.Zone, node int, name []byte, qtype uint16) {
	r.offerQuery(resolver, z, node, name, qtype, true)
}

func (r *Recorder) offerQuery(resolver netip.Addr, z *edge.Zone, node int, name []byte, qtype uint16, count bool) {
	s := r.state(z)
	if count {
		s.unreported.queries.Add(1)
	}
	marks := s.marks.Load()
	// An alias from another zone has the node of the apex, but must not use up its marks.
	isFresh := marks.lacks(node, qtype) && (node > 0 || string(name) == z.Apex())
	if isFresh {
		s.mark(marks, node, qtype)
		r.learnQuery(s, z, name, qtype)
	}
	shift, ok := r.admit(&r.taken)
	if !ok {
		return
	}
	var stratum uint8
	if node >= 0 {
		stratum = 1 + uint8((uint(node)*4+uint(qtype))%(strataPerSet-1))
	}
	if shift, take := r.draw(&s.queries, stratum, shift); take && !z.Config.Settings.NoReplay {
		r.insert(z.Owner(), s, &s.queries, item{data: packQuery(resolver, name, qtype), at: r.now().UnixNano(), stratum: stratum, shift: shift})
		if node >= 0 && !isFresh {
			r.learnQuery(s, z, name, qtype)
		}
	}
}

func packQuery(resolver netip.Addr, name []byte, qtype uint16) string {
	b := appendField(make([]byte, 0, 128), string(resolver.AsSlice()))
	return string(append(binary.BigEndian.AppendUint16(b, qtype), name...))
}

// largeBody is the size in bytes that separates large writes from small ones. The two kinds are
// sampled separately, even if they have the same path.
const largeBody = 64 << 10

// Describe sets the request's method and the size of its body. Call it before Begin.
func (v *Visit) Describe(method string, contentLength int64) {
	if !writes(method) {
		return
	}
	v.write = 1 + uint8(len(method)%7) // the usual methods differ in length
	if contentLength >= largeBody {
		v.write += 8
	}
}

// stratum returns the request's stratum. Writes to one path differ by their method and size.
func (v *Visit) stratum(host, path string) uint8 {
	if v.write == 0 {
		return requestStratum(host, path)
	}
	return strataPerSet + (requestStratum(host, path)+v.write)%strataPerSet
}

// requestStratum hashes the start of the host and of the first path segment.
func requestStratum(host, path string) uint8 {
	label, _, _ := strings.Cut(host, ".")
	segment, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	var h uint32
	for _, s := range [...]string{label, segment} {
		for i := range min(len(s), 12) {
			h = h*31 + uint32(s[i])
		}
	}
	return uint8(h * 0x9e3779b1 >> 28)
}
