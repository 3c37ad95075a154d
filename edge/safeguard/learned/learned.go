// Package learned holds what a node has learned of a zone from its traffic: the URLs and DNS names
// that have worked, and the URLs that were refused. Unlike samples, entries are stored on disk, so
// whoever adds one must leave out everything that is private.
package learned

import (
	"cmp"
	"hash/maphash"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Limits on a zone's list.
const (
	maxWorking  = 256 // requests that worked
	maxRefusals = 64  // requests that were refused, or found no page
	maxUsed     = 128 // pages that strangers were refused, and that signed-in clients use
	// assuredNames is no limit. The DNS questions beyond it are the first to go when memory is short.
	assuredNames = 128
	// MaxAge is how long an entry lasts after a client last used it.
	MaxAge = 7 * 24 * time.Hour
	// These are the memory of an entry without its texts, and of a list without its entries.
	entryOverhead, listOverhead = 336, 384
)

// Entry is a kind of request, or a DNS question if it has a Type.
type Entry struct {
	Name string `json:"name"` // the host, or the name in the question
	Type uint16 `json:"type,omitzero"`

	Method string `json:"method,omitempty"`
	Path   string `json:"path,omitempty"`
	// Pattern means that "*" replaces the end of the path.
	Pattern bool `json:"pattern,omitzero"`
	// HadQuery means that no client is known to have requested the path without a query.
	HadQuery bool `json:"had_query,omitzero"`
	// Parameters holds the names, without values, of query parameters that several clients have sent.
	// They are sorted and separated by spaces.
	Parameters string `json:"parameters,omitempty"`
	SignedIn   bool   `json:"signed_in,omitzero"`
	// Program is the first word of the User-Agent header.
	Program    string `json:"program,omitempty"`
	TLSVersion uint16 `json:"tls_version,omitzero"` // the lowest; 0 for plain HTTP
	Header     Lines  `json:"header,omitempty"`
	BodySize   int64  `json:"body_size,omitzero"` // the largest

	Status int `json:"status,omitzero"`
	// Last is the status that a later client got, if that differs. See List.Record.
	Last int `json:"last,omitzero"`
	// Move is nil unless the entry is closed, and a change may have opened its URL.
	Move *Move `json:"move,omitzero"`
	// Used means that the entry is closed, and that a signed-in client has got its page.
	Used bool `json:"used,omitzero"`
	// Local means that the node itself generated the response.
	Local    bool  `json:"local,omitzero"`
	Response Lines `json:"response,omitempty"`
	// WaitMS is the longest time that the origin took to respond, and IdleMS its longest pause.
	WaitMS int64 `json:"wait_ms,omitzero"`
	IdleMS int64 `json:"idle_ms,omitzero"`

	// Clients counts the clients that have read the path with this outcome, up to privacy.PublicClients.
	Clients int       `json:"clients,omitzero"`
	Bare    Bare      `json:"bare,omitzero"`
	Seen    time.Time `json:"seen"`
	// Restored means that no client has used the entry since the node read it from disk.
	Restored bool `json:"-"`
	// From is a hash of the path that the entry was made from, or 0 if there were several.
	From uint64 `json:"-"`
}

// maxParameters limits the names in Entry.Parameters.
const maxParameters = 6

// JoinParameters returns the value of Entry.Parameters for the first few distinct names.
func JoinParameters(names []string) string {
	var kept []string
	for _, name := range names {
		if len(kept) < maxParameters && !slices.Contains(kept, name) {
			kept = append(kept, name)
		}
	}
	slices.Sort(kept)
	return strings.Clone(strings.Join(kept, " "))
}

// Lines holds headers, as one line "Name: value" for each.
type Lines string

// Header decodes l. The caller owns the result.
func (l Lines) Header() http.Header {
	h := http.Header{}
	for line := range strings.Lines(string(l)) {
		name, value, _ := strings.Cut(line, ":")
		h.Add(name, strings.TrimSpace(value))
	}
	return h
}

// Outcome is what clients get for an entry.
type Outcome int

// The outcomes of entries.
const (
	Worked Outcome = iota
	Closed         // the request was refused, or needed a password
	Missing
)

// Outcome classifies the status of e.
func (e *Entry) Outcome() Outcome {
	switch {
	case e.Status < http.StatusBadRequest:
		return Worked
	case e.Status == http.StatusUnauthorized, e.Status == http.StatusForbidden:
		return Closed
	}
	return Missing
}

// Reads reports whether the entry's method is GET or HEAD.
func (e *Entry) Reads() bool { return e.Method == http.MethodGet || e.Method == http.MethodHead }

func (e *Entry) size() int64 {
	return entryOverhead + int64(len(e.Name)+len(e.Method)+len(e.Path)+len(e.Parameters)+len(e.Program)+len(e.Header)+len(e.Response))
}

var seed = maphash.MakeSeed()

// key identifies an entry.
func (e *Entry) key() uint64 { return e.keyFor(e.Outcome()) }

func (e *Entry) keyFor(o Outcome) uint64 {
	type identity struct {
		name, method, path, program string
		qtype                       uint16
		signedIn, secure, hasOrigin bool
		outcome                     Outcome
	}
	hasOrigin := strings.Contains(string(e.Header), "Origin: ")
	return maphash.Comparable(seed, identity{e.Name, e.Method, e.Path, e.Program, e.Type, e.SignedIn, e.TLSVersion != 0, hasOrigin, o})
}

// section is a part of a list that has its own limit.
type section int

const (
	working section = iota
	refusals
	used
	names
)

var sectionLimits = [...]int{working: maxWorking, refusals: maxRefusals, used: maxUsed, names: assuredNames}

func (e *Entry) section() section {
	switch {
	case e.Type != 0:
		return names
	case e.Outcome() == Worked:
		return working
	case e.Used:
		return used
	}
	return refusals
}

// List holds the entries of one zone. The zero value is empty. It is not safe for concurrent use.
type List struct {
	Sightings Sightings

	// refused counts the clients of PutRefusal, so that a scan does not displace the other sightings.
	refused Sightings
	entries map[uint64]*Entry
	counts  [len(sectionLimits)]int
	bytes   int64
	// askedOnce holds the Unix time of the questions that are not entries yet, by key. It is never stored.
	askedOnce map[uint64]int64
	// mayHaveMoves saves most requests a search of the entries.
	mayHaveMoves bool
}

// Size returns the memory that l uses, in bytes.
func (l *List) Size() int64 {
	size := l.Sightings.size() + l.refused.size() + l.askedOnceSize()
	if len(l.entries) == 0 {
		return size
	}
	return listOverhead + l.bytes + size
}

// Has reports whether Put would update an entry instead of adding e.
func (l *List) Has(e *Entry) bool { return l.entries[e.key()] != nil }

// Put adds e, or updates the entry for the same requests. It reports whether the stored form of the
// list has changed by enough to write it again. Call Trim afterwards.
func (l *List) Put(e Entry) (changed bool) {
	e.Seen = e.Seen.UTC().Truncate(time.Hour)
	old := l.entries[e.key()]
	changed = old == nil
	if old != nil {
		e.merge(old)
		changed = e.Clients != old.Clients || e.Bare != old.Bare || !e.Seen.Equal(old.Seen) || e.BodySize != old.BodySize || e.Parameters != old.Parameters
		l.remove(old)
	} else if !e.Pattern && e.From != 0 {
		l.removePatternsOf(&e)
	}
	// A page that has been deleted need not keep working, and one that is back is not missing.
	if opposite := l.entries[e.opposite()]; opposite != nil && e.contradicts() {
		l.remove(opposite)
		changed = true
	}
	if l.entries == nil {
		l.entries = map[uint64]*Entry{}
	}
	l.entries[e.key()] = &e
	l.mayHaveMoves = l.mayHaveMoves || e.Move != nil
	l.counts[e.section()]++
	l.bytes += e.size()
	return changed
}

// Record notes the status of a request on all entries of its URL, so that a listing can show their
// last result without sending anything. It reports whether an entry has changed.
func (l *List) Record(request *Entry) (changed bool) {
	for _, e := range l.entries {
		isSame := e.Path == request.Path && e.Name == request.Name && e.Method == request.Method && e.SignedIn == request.SignedIn
		// With a query, one path stands for many pages, of which some do not exist.
		isOtherPage := request.HadQuery && (!e.HadQuery || request.Status == http.StatusNotFound || request.Status == http.StatusGone)
		if !isSame || isOtherPage || e.Pattern {
			continue
		}
		last := request.Status
		if last == e.Status {
			last = 0
		}
		changed = changed || e.Last != last
		e.Last = last
	}
	return changed
}

// removePatternsOf removes the patterns that stood only for the path of e while that was private.
func (l *List) removePatternsOf(e *Entry) {
	for _, other := range l.entries {
		sameRequests := other.Name == e.Name && other.Method == e.Method && other.SignedIn == e.SignedIn && other.Program == e.Program
		if other.Pattern && other.From == e.From && sameRequests && e.Outcome() == Worked {
			l.remove(other)
		}
	}
}

// merge adds to e what earlier requests have shown.
func (e *Entry) merge(old *Entry) {
	if e.From != old.From {
		e.From = 0
	}
	e.HadQuery = e.HadQuery && old.HadQuery
	e.Used = old.Used
	e.Parameters = JoinParameters(strings.Fields(old.Parameters + " " + e.Parameters))
	e.Clients = max(e.Clients, old.Clients)
	if e.Bare.Clients == 0 { // this request had a query, and says nothing about the bare path
		e.Bare = old.Bare
	}
	e.Bare.Clients = max(e.Bare.Clients, old.Bare.Clients)
	e.BodySize = max(e.BodySize, old.BodySize)
	e.WaitMS = max(e.WaitMS, old.WaitMS)
	e.IdleMS = max(e.IdleMS, old.IdleMS)
	e.TLSVersion = min(e.TLSVersion, old.TLSVersion)
	// These responses lack the headers of the page itself.
	if e.Status == http.StatusNotModified || e.Status == http.StatusPartialContent {
		e.Status, e.Response = old.Status, old.Response
		e.Bare.NoStore = e.Bare.NoStore || old.Bare.NoStore
	}
}

// contradicts reports whether e shows that its opposite is out of date. With a query, one path can
// stand for many pages.
func (e *Entry) contradicts() bool {
	return e.Type == 0 && !e.Pattern && e.Outcome() != Closed && (e.Outcome() == Worked || !e.HadQuery)
}

// opposite returns the key of the entry for the same requests that has worked if e is missing, and
// that is missing otherwise.
func (e *Entry) opposite() uint64 {
	if e.Outcome() == Missing {
		return e.keyFor(Worked)
	}
	return e.keyFor(Missing)
}

func (l *List) remove(e *Entry) {
	delete(l.entries, e.key())
	l.counts[e.section()]--
	l.bytes -= e.size()
}

// Expire removes the entries that no client has used for MaxAge, and reports whether there were any.
func (l *List) Expire(now time.Time) (changed bool) {
	for _, e := range l.entries {
		if now.Sub(e.Seen) > MaxAge {
			l.remove(e)
			changed = true
		}
	}
	if changed {
		l.entries = maps.Collect(maps.All(l.entries)) // a map does not shrink
	}
	l.Sightings.expire(now)
	l.refused.expire(now)
	l.expireAskedOnce(now)
	return changed
}

// Trim removes entries until l is within its limits, and uses at most the given memory. It reports
// whether that has cost a DNS question.
func (l *List) Trim(bytes int64) (droppedQuestion bool) {
	l.Sightings.trim(bytes / 2)
	l.refused.trim(min(bytes/4, bytes-listOverhead-l.bytes-l.Sightings.size()-l.askedOnceSize())) // it displaces no entry
	for _, s := range [...]section{working, refusals, used} {
		for l.counts[s] > sectionLimits[s] {
			l.remove(l.leastNeeded(s))
		}
	}
	if l.askedOnceSize() > max(bytes/2, 0) {
		l.askedOnce, droppedQuestion = nil, true
	}
	for len(l.entries) > 0 && l.Size() > bytes {
		if fullest := l.fullest(); fullest == names {
			l.dropQuestions()
			droppedQuestion = true
		} else {
			l.remove(l.leastNeeded(fullest))
		}
	}
	return droppedQuestion
}

// fullest returns the section that has used most of its limit.
func (l *List) fullest() (fullest section) {
	for s, limit := range sectionLimits {
		if l.counts[s]*sectionLimits[fullest] > l.counts[fullest]*limit {
			fullest = section(s)
		}
	}
	return fullest
}

// area is the same for the entries of one name, method and first path segment. Scanners ask for many
// paths, so all missing pages share one area, and so do the refusals of a host.
func (e *Entry) area() uint64 {
	if e.Outcome() == Missing {
		return 0
	}
	if e.Outcome() == Closed {
		return maphash.String(seed, e.Name)
	}
	segment, _, _ := strings.Cut(strings.TrimPrefix(e.Path, "/"), "/")
	return maphash.Comparable(seed, [...]string{e.Name, e.Method, segment})
}

// leastNeeded returns an entry of the largest area of a section, so that a busy part of a site does
// not displace a quiet one.
func (l *List) leastNeeded(s section) *Entry {
	type candidate struct {
		*Entry
		area uint64
	}
	candidates := make([]candidate, 0, l.counts[s])
	sizes := map[uint64]int{}
	for _, e := range l.entries {
		if e.section() == s {
			c := candidate{e, e.area()}
			candidates = append(candidates, c)
			sizes[c.area]++
		}
	}
	return slices.MinFunc(candidates, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(sizes[b.area], sizes[a.area]), cmp.Compare(a.Clients, b.Clients), a.Seen.Compare(b.Seen))
	}).Entry
}

// Entries returns a copy of the entries, in the order of their names and paths.
func (l *List) Entries() []Entry {
	all := make([]Entry, 0, len(l.entries))
	for _, e := range l.entries {
		all = append(all, *e)
	}
	slices.SortFunc(all, func(a, b Entry) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Method, b.Method),
			cmp.Compare(a.Status, b.Status), cmp.Compare(a.Header, b.Header))
	})
	return all
}
