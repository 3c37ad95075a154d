package learned

import (
	"iter"
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
)

// This file maintains the pages that a backend refuses to strangers. A page can have several entries,
// such as one for each program. At most one of them is Used.

// closesPage reports whether e shows that a backend has refused its page to several strangers.
func (e *Entry) closesPage() bool {
	byBackend := e.Outcome() == Closed && !e.Local
	return byBackend && !e.SignedIn && e.Public()
}

func (e *Entry) isFor(host, path string) bool { return e.Path == path && e.Name == host }

// closing returns an entry that closes a page, or nil. It prefers the one that is Used.
func (l *List) closing(host, path string) (found *Entry) {
	for _, e := range l.entries {
		if !e.isFor(host, path) || !e.closesPage() {
			continue
		}
		if found == nil || e.Used {
			found = e
		}
	}
	return found
}

// IsClosed reports whether a backend has refused a page to several strangers.
func (l *List) IsClosed(host, path string) bool { return l.closing(host, path) != nil }

// ClosedPages yields the host and path of each such page, possibly more than once.
func (l *List) ClosedPages() iter.Seq2[string, string] {
	return func(yield func(host, path string) bool) {
		for _, e := range l.entries {
			if e.closesPage() && !yield(e.Name, e.Path) {
				return
			}
		}
	}
}

// IsServedToUsers reports whether an entry shows that a signed-in client has got a page.
func (l *List) IsServedToUsers(host, path string) bool {
	for _, e := range l.entries {
		if e.isFor(host, path) && e.SignedIn && e.Status/100 == 2 {
			return true
		}
	}
	return false
}

// PutRefusal counts a stranger who was refused the page of e. It adds e once there are enough of them,
// unless the page has an entry. Its result is that of Put.
func (l *List) PutRefusal(e Entry, client netip.Addr) (changed bool) {
	if known := l.closing(e.Name, e.Path); known != nil {
		return known.refresh(e.Seen)
	}
	e.Clients = l.refused.Add(client, [...]string{"", e.Name, e.Path})
	return e.Clients >= privacy.PublicClients && l.Put(e)
}

// MarkUsed records that a signed-in client has got a page, if that is closed. Its result is that of Put.
func (l *List) MarkUsed(host, path string, at time.Time) (changed bool) {
	e := l.closing(host, path)
	if e == nil {
		return false
	}
	changed = e.refresh(at) || !e.Used
	l.counts[e.section()]--
	e.Used = true
	l.counts[e.section()]++
	return changed
}

// refresh postpones the expiry of e, and reports whether its stored form has changed.
func (e *Entry) refresh(at time.Time) bool {
	at = at.UTC().Truncate(time.Hour)
	if !at.After(e.Seen) {
		return false
	}
	e.Seen = at
	return true
}
