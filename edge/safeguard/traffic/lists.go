package traffic

import (
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file holds the learned lists of all zones within their memory, and offers them as samples.

const (
	// MaxLearnedMemory limits the lists of all zones. Their stored form is smaller than twice that.
	MaxLearnedMemory = 6 << 20
	// leastListShare is the memory below which a list would be of no use. On a node with very many
	// zones, only some have a list.
	leastListShare = 4 << 10
)

// zoneList is a zone's list with its account. zoneState.mu guards it.
type zoneList struct {
	learned.List
	owner   fair.Owner
	charged int64
}

// editList calls edit with the list of a zone, unless the memory limit leaves no room for a list.
// edit reports whether the list must be stored again.
func (r *Recorder) editList(s *zoneState, owner fair.Owner, edit func(*learned.List) bool) (hasRoom bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isFull := s.list == nil && r.listBytes.Used()+leastListShare > MaxLearnedMemory
	if s.optedOut || isFull {
		return !isFull
	}
	if s.list == nil {
		s.list = &zoneList{owner: owner}
	}
	if edit(&s.list.List) {
		r.listEdits.Add(1)
	}
	r.chargeList(s, owner)
	return true
}

// chargeList trims the list of s to its share, and charges its memory to owner. s.mu must be held.
func (r *Recorder) chargeList(s *zoneState, owner fair.Owner) {
	l := s.list
	r.listBytes.Release(l.owner, l.charged)
	share := shareOf(MaxLearnedMemory, r.listHolders.Load(), owner)
	whole := shareOf(MaxLearnedMemory, nil, owner)
	allowed := min(share+r.listLoan.Load(), whole)
	dropped := l.Trim(max(allowed, leastListShare))
	for l.Size() > 0 && !r.listBytes.Take(owner, l.Size()) {
		dropped = l.Trim(l.Size()*3/4) || dropped
	}
	if dropped {
		r.noteDropped(s)
	}
	l.owner, l.charged = owner, l.Size()
	if l.charged == 0 {
		s.list = nil
	}
}

// shareOf divides memory equally between the workspaces that hold some, and then between their zones.
// It leaves an eighth for new zones. holders has each owner's number of zones, and may be nil.
func shareOf(memory int64, holders *map[fair.Owner]int64, owner fair.Owner) int64 {
	if holders == nil {
		return memory * 7 / 8
	}
	return memory * 7 / 8 / max(int64(len(*holders)), 1) / max((*holders)[owner], 1)
}

// dropList deletes the list of a zone. s.mu must be held.
func (r *Recorder) dropList(s *zoneState) {
	if s.list != nil {
		r.listBytes.Release(s.list.owner, s.list.charged)
		s.list = nil
		r.listDrops.Add(1)
	}
}

// ageLists expires old entries, and shares the memory out again.
func (r *Recorder) ageLists(states []*zoneState) {
	holders := map[fair.Owner]int64{}
	for _, s := range states {
		s.mu.Lock()
		if s.list != nil {
			holders[s.list.owner]++
		}
		s.mu.Unlock()
	}
	r.listLoan.Store(loanOf(states, &holders))
	r.listHolders.Store(&holders)
	for _, s := range states {
		s.mu.Lock()
		if s.list != nil {
			if s.list.Expire(r.now()) {
				r.listEdits.Add(1)
			}
			r.protected.renew(&s.list.List)
			r.chargeList(s, s.list.owner)
		}
		s.mu.Unlock()
	}
}

// loanOf divides half of the unused shares between the lists that have nearly used theirs. One large zone
// among fifty small ones thus gets about half of the memory, and not a fiftieth. The other half lets the
// lenders grow until the next call, which takes back what they need.
func loanOf(states []*zoneState, holders *map[fair.Owner]int64) int64 {
	var unused, borrowers int64
	for _, s := range states {
		s.mu.Lock()
		if l := s.list; l != nil {
			share := shareOf(MaxLearnedMemory, holders, l.owner)
			if l.charged > share*3/4 {
				borrowers++
			} else {
				unused += share - l.charged
			}
		}
		s.mu.Unlock()
	}
	return unused / 2 / max(borrowers, 1)
}

// ListVersion changes whenever the stored form of the lists does.
type ListVersion struct {
	Edits int64
	// Drops counts the lists that were deleted. The stored copy should follow at once.
	Drops int64
}

// VersionOfLists returns the current version of the lists of r.
func VersionOfLists(r *Recorder) ListVersion {
	return ListVersion{r.listEdits.Load(), r.listDrops.Load()}
}

// EncodeLists returns the stored form of the lists and tables of all zones.
func EncodeLists(r *Recorder) (data []byte) {
	r.mu.Lock()
	zones := maps.Clone(r.zones)
	r.mu.Unlock()
	data = r.appendDrops(data, zones)
	for id, s := range zones {
		data = learned.AppendLines(data, id, s.entries())
	}
	for id, s := range zones {
		data = s.appendTable(data, id)
	}
	return data
}

func (s *zoneState) entries() []learned.Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.list == nil || s.removed {
		return nil
	}
	return s.list.Entries()
}

// RestoreLists adds the stored entries of the zones that view serves. It keeps every entry that it can
// read, even if it returns an error.
func RestoreLists(r *Recorder, view *edge.View, data []byte) error {
	data = r.restoreDrops(view, data)
	outdated, err := learned.ParseLines(r.restoreTables(view, data), func(id zone.ID, e learned.Entry) {
		z := view.ZoneFor(e.Name)
		if z == nil || z.Config.ID != id || z.Config.Settings.NoReplay || r.now().Sub(e.Seen) > learned.MaxAge {
			r.listDrops.Add(1)
			return
		}
		s := r.state(z)
		r.editList(s, z.Owner(), func(list *learned.List) bool {
			if e.Move != nil {
				r.moved.Store(id, s)
			}
			if !list.Has(&e) { // otherwise a client has just used it
				list.Put(e)
			}
			return r.protected.follow(list, &e)
		})
	})
	if outdated {
		r.listDrops.Add(1)
	}
	return err
}

// Learned returns the entries of a zone's list.
func Learned(r *Recorder, z *edge.Zone) []learned.Entry {
	if s := r.existing(z); s != nil {
		return s.entries()
	}
	return nil
}

// Stranger is a client address that no rule is likely to name. It is only evaluated, never contacted.
var Stranger = netip.MustParseAddr("44.255.255.254")

// Browser is the User-Agent of an ordinary visitor.
const Browser = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"

// RequestOf returns a request like those that an entry stands for, from a stranger.
func RequestOf(e *learned.Entry) Request {
	r := Request{
		Method: e.Method, Host: e.Name, Path: e.Path, ProtoMajor: 1, ProtoMinor: 1, Header: e.Header.Header(),
		ContentLength: e.BodySize, Peer: Stranger, TLSVersion: e.TLSVersion,
	}
	if r.TLSVersion != 0 {
		r.SNI = r.Host
	}
	switch {
	case r.Header["User-Agent"] != nil, e.Program == "":
	case e.Program == "Mozilla":
		r.Header.Set("User-Agent", Browser)
	default:
		r.Header.Set("User-Agent", e.Program+"/1")
	}
	if r.Header["Upgrade"] != nil {
		r.Header.Set("Connection", "Upgrade")
	}
	return r
}

// replayedQuery returns a query with the parameters of an entry. Their values differ. Only rules
// see it, because nodes never send an exemplar.
func replayedQuery(e *learned.Entry) string {
	var pairs []string
	for name := range strings.FieldsSeq(e.Parameters) {
		pairs = append(pairs, name+"=some-"+name)
	}
	return strings.Join(pairs, "&")
}

// SampleOf returns an entry as an exemplar. It has a query if all of the entry's requests had one.
func SampleOf(e *learned.Entry) Sample {
	s := Sample{At: e.Seen, Every: 1, Volume: exemplarVolume, Status: e.Status, Local: e.Local, Exemplar: true, Learned: e}
	if e.Type != 0 {
		wire, _ := rrset.AppendWire(nil, e.Name) // the zone has configured it
		s.data = packQuery(netip.Addr{}, wire, e.Type)
		return s
	}
	response := Response{Status: e.Status, Wait: time.Duration(e.WaitMS) * time.Millisecond, Idle: time.Duration(e.IdleMS) * time.Millisecond}
	packed := response.packNumbers()
	for name, values := range e.Response.Header() {
		packed = appendHeader(packed, name, values)
	}
	request := RequestOf(e)
	if e.HadQuery {
		request.Query = replayedQuery(e)
	}
	s.data = request.pack() + string(packed)
	return s
}

// learnedSamples returns the entries that add something to the other samples, which have more detail.
func learnedSamples(entries []learned.Entry, requests, queries []Sample) (web, dns []Sample) {
	if len(entries) == 0 {
		return nil, nil
	}
	type subject struct {
		name, method, path         string
		qtype                      uint16
		failed, signedIn, hasQuery bool
		// plain is set if only a sample of plain HTTP will do, because a redirect to HTTPS can harm it.
		plain bool
	}
	sampled := map[subject]bool{}
	for i := range requests {
		r, headers := unpackRequest(requests[i].data)
		failed := requests[i].Status >= http.StatusBadRequest
		key := subject{r.Host, r.Method, r.Path, 0, failed, SignedIn(&requests[i]), r.Query != "", false}
		sampled[key] = true
		key.plain = !usedHTTPS(&r, headers)
		sampled[key] = true
	}
	for i := range queries {
		wire, qtype := queries[i].Question()
		sampled[subject{name: NameOf(wire), qtype: qtype}] = true
	}
	for i := range entries {
		e := &entries[i]
		// Exemplars stand in for private requests, until a restart loses them.
		hasExemplar := e.Type == 0 && e.Outcome() == learned.Worked && !e.Restored && !e.Public()
		isStale := e.Outcome() == learned.Missing // the page may have been created since
		if hasExemplar || isStale {
			continue
		}
		plain := e.Type == 0 && e.TLSVersion == 0
		for _, form := range formsOf(e) {
			switch {
			case sampled[subject{e.Name, e.Method, e.Path, e.Type, e.Outcome() != learned.Worked, e.SignedIn, form.HadQuery, plain}]:
			case e.Type != 0:
				dns = append(dns, SampleOf(form))
			default:
				web = append(web, SampleOf(form))
			}
		}
	}
	return web, dns
}

// formsOf returns e and, if only some of its clients send parameters, an entry for those.
func formsOf(e *learned.Entry) []*learned.Entry {
	if e.HadQuery || e.Parameters == "" {
		return []*learned.Entry{e}
	}
	withQuery := *e
	withQuery.HadQuery = true
	return []*learned.Entry{e, &withQuery}
}
