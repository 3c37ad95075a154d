package traffic

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// This file finds the closed URLs that a change has opened, from visitors' requests alone.
//
// Say strangers get 401 for /admin, and the site moves to another origin. The entry of /admin then gets
// a learned.Move. The next refusal shows that all is well, and removes that. Until then no success is
// learned, or the repair would count as harm. Once three strangers have been served, the node reports
// an opening. One is not enough, because an origin may admit some addresses.

// markMoved gives a Move to each closed entry whose URL c forwards differently. It forgets those that
// c itself declares to be public.
func (r *Recorder) markMoved(c Change, swap problem.Swap) {
	if c.Before == nil || c.After == nil || c.replacesZone() {
		return
	}
	entries := Learned(r, c.Before)
	handling := sync.OnceValue(func() *Handling { return HandlingOf(c) })
	for _, e := range entries {
		if !isClosedToAll(&e, entries) {
			continue
		}
		request := RequestOf(&e)
		own := ownRequest(&request, c.Name())
		was, now := evaluate(c.Before, own, nil).Decision, evaluate(c.After, own, nil).Decision
		// Replay has reported that edit, which leaves no doubt of its author's intent.
		losesAuth := len(was.Auth) > 0 && len(now.Auth) == 0 && now.Outcome == decision.Forward
		switch {
		case losesAuth, declaresPublic(c.After, &e):
			r.editList(r.state(c.Before), c.Before.Owner(), func(list *learned.List) bool {
				list.Forget(&e)
				return true
			})
		case handling().Affects(&request):
			r.setMove(c.Before, &e, swap)
		}
	}
}

func (r *Recorder) setMove(z *edge.Zone, e *learned.Entry, swap problem.Swap) {
	// Keep earlier changes in the range, because one of them may have opened the URL with consent.
	if e.Move != nil && e.Move.Swap.Epoch == swap.Epoch {
		swap.From = e.Move.Swap.From
	}
	s := r.state(z)
	r.editList(s, z.Owner(), func(list *learned.List) bool {
		list.SetMove(e, &learned.Move{Swap: swap, At: r.now()})
		r.moved.Store(z.Config.ID, s)
		return true
	})
}

// isClosedToAll reports whether a backend has refused several strangers who read the URL of e, and is
// not known to have served any.
func isClosedToAll(e *learned.Entry, all []learned.Entry) bool {
	if e.Outcome() != learned.Closed || e.Local || e.SignedIn || !e.Reads() || !e.Repeatable() {
		return false
	}
	return !slices.ContainsFunc(all, func(other learned.Entry) bool {
		return other.Name == e.Name && other.Path == e.Path && other.Reads() && !other.SignedIn && isServed(other.Status)
	})
}

func isServed(status int) bool { return status/100 == 2 || status == http.StatusNotModified }

// declaresPublic reports whether a check of z expects the URL of e to work.
func declaresPublic(z *edge.Zone, e *learned.Entry) bool {
	for _, check := range z.Config.Settings.Checks {
		u, err := url.Parse(check.URL)
		if err == nil && u.Hostname() == e.Name && u.RequestURI() == e.Path && check.Status < http.StatusMultipleChoices {
			return true
		}
	}
	return false
}

// followMoves updates the moved entries with a response, which seen describes. It reports whether the
// response must not be learned, and whether the list must be stored again.
func (l *lesson) followMoves(list *learned.List, seen *learned.Entry) (withheld, changed bool) {
	if seen.SignedIn || writes(l.request.Method) {
		return false, false
	}
	for _, e := range list.Moved() {
		if e.Name != l.request.Host {
			continue
		}
		move, sameURL := *e.Move, e.Path == l.request.Path
		switch {
		case seen.Seen.Before(move.At): // a slow old backend has sent this response
			withheld = withheld || sameURL
		case sameURL && seen.Outcome() == learned.Closed && !seen.Local, sameURL && l.findsNothing(&move):
			list.SetMove(&e, nil)
			changed = true
		case sameURL && isServed(seen.Status):
			withheld = true
			strangers := l.sightings.Add(l.client, [...]string{"opened " + move.At.String(), e.Name, e.Path})
			if strangers >= privacy.PublicClients && !e.Opened() {
				move.Opened = seen.Seen
				list.SetMove(&e, &move)
				changed = true
			}
		case l.request.Path == "/" && seen.Status == http.StatusOK && l.request.Method == http.MethodGet:
			move.FrontPage = l.response.Hash
			list.SetMove(&e, &move)
		}
	}
	return withheld, changed
}

// findsNothing reports whether the backend has nothing at the URL: it sends 404, or the page that it has
// for every path.
func (l *lesson) findsNothing(m *learned.Move) bool {
	isPage := strings.HasPrefix(l.response.Header.Get("Content-Type"), "text/html")
	return l.response.Status == http.StatusNotFound || (isPage && m.FrontPage != 0 && m.FrontPage == l.response.Hash)
}

// CollectOpenings adds to a report the closed URLs that are served to anyone since a change.
func CollectOpenings(r *Recorder, report *problem.Report) {
	for id, state := range r.moved.Range {
		s := state.(*zoneState)
		var moved []learned.Entry
		s.mu.Lock()
		if s.list != nil {
			moved = s.list.Moved()
		}
		if moved == nil {
			r.moved.Delete(id)
		}
		s.mu.Unlock()
		// A URL can have several entries, and each report should describe it alike.
		slices.SortFunc(moved, func(a, b learned.Entry) int { return a.Status - b.Status })
		for _, e := range moved {
			if e.Opened() {
				_, path, _ := strings.Cut(Example(e.Method, e.Path), " ")
				report.AddOpening(string(id.(zone.ID)), problem.Opening{Host: e.Name, Path: path, Status: e.Status, Since: e.Move.Opened, Swap: e.Move.Swap})
			}
		}
	}
}
