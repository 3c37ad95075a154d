package probe

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
)

// This file sends requests with a view that visitors do not get.

const repeatTimeout = 10 * time.Second

// mayRepeat reports whether the host was served before the change, and its zone allows repetitions.
func (s *session) mayRepeat(host string) bool {
	was, now := s.watch.Before.Host(host), s.watch.After.Host(host)
	return was != nil && now != nil && was.Config.ID == now.Config.ID && !was.Config.Settings.NoCompare && !now.Config.Settings.NoCompare
}

// send sends the requests concurrently with a view, and returns the replies to those that were sent.
// origin may be nil; see traffic.SendTo.
func (m *Monitor) send(ctx context.Context, view *edge.View, origin *pool.Origin, requests ...traffic.Request) (replies []traffic.Reply) {
	ctx, cancel := context.WithTimeout(ctx, repeatTimeout)
	defer cancel()
	var all errgroup.Group
	if slices.ContainsFunc(requests, func(r traffic.Request) bool { return traffic.ReachesPHP(&r, view.Host(r.Host)) }) {
		all.SetLimit(traffic.ConcurrentPHP)
	}
	var mu sync.Mutex
	for i := range requests {
		all.Go(func() error {
			reply, err := traffic.SendTo(ctx, m.c.Traffic, view, &requests[i], origin)
			if errors.Is(err, context.DeadlineExceeded) {
				reply = traffic.Reply{Status: http.StatusGatewayTimeout, Failure: err}
			} else if err != nil {
				return nil
			}
			reply.Header, reply.Body = nil, nil
			mu.Lock()
			defer mu.Unlock()
			replies = append(replies, reply)
			return nil
		})
	}
	_ = all.Wait() // no task returns an error
	return replies
}

// frontPageIn returns the request for "/" on host, over HTTPS if the view offers it.
func (m *Monitor) frontPageIn(view *edge.View, host string) traffic.Request {
	host = strings.Replace(host, "*", "any", 1)
	if m.offers(view, "https", host) {
		return m.frontPageOf("https", host)
	}
	return m.frontPageOf("http", host)
}

// backendPageIn is like frontPageIn, but the request reaches the backend even if the site has a
// password. The node's own 401 would say nothing about that backend.
func (m *Monitor) backendPageIn(view *edge.View, host string) traffic.Request {
	r := m.frontPageIn(view, host)
	r.Unguarded = true
	return r
}

// failsWithout returns a function that reports whether one of the requests gets at least the status
// least with the view from before the change.
func (s *session) failsWithout(requests []traffic.Request, least int) func(context.Context) bool {
	return func(ctx context.Context) bool { return s.failsIn(ctx, s.watch.Before, requests, least) }
}

func (s *session) failsIn(ctx context.Context, view *edge.View, requests []traffic.Request, least int) bool {
	allowed := slices.DeleteFunc(slices.Clone(requests), func(r traffic.Request) bool { return !s.mayRepeat(r.Host) })
	replies := s.m.send(ctx, view, nil, allowed...)
	return slices.ContainsFunc(replies, func(r traffic.Reply) bool { return r.Status >= least })
}

// introduces reports whether the change brings a release with other scripts and styles, and the failed
// requests are for those. The previous version lacks them too, which is no excuse.
func (s *session) introduces(ctx context.Context, requests []traffic.Request) bool {
	isOther := func(r traffic.Request) bool {
		return !traffic.ScriptOrStyle(r.Path) && !traffic.NeededByOwnPage(r.Host, r.Path, r.Header)
	}
	if len(requests) == 0 || slices.ContainsFunc(requests, isOther) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, repeatTimeout)
	defer cancel()
	assetsIn := func(view *edge.View) []runner.Asset {
		r := runner.InProcess(s.m.backends.Node, s.m.c.Traffic, view, nil)
		return r.Assets(r.Fetch(ctx, s.m.frontPageIn(view, requests[0].Host)))
	}
	before := assetsIn(s.watch.Before)
	wasNamed := func(r traffic.Request) bool { return !(&runner.Asset{Request: r}).Introduced(before) }
	isNew := func(a runner.Asset) bool { return a.Introduced(before) }
	return len(before) > 0 && !slices.ContainsFunc(requests, wasNamed) && slices.ContainsFunc(assetsIn(s.watch.After), isNew)
}
