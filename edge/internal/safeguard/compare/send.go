package compare

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/shape"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	// concurrentURLs limits the requests in flight to one zone's backends.
	concurrentURLs = 4
	// startWithin is the time after which no further URL is started. Slow backends get fewer.
	startWithin = time.Second
	// A URL that the old backend does not serve in oldTimeout cannot be compared. The new backend
	// hangs if it needs newTimeout, and three times as long as the old one.
	oldTimeout = time.Second
	newTimeout = 1250 * time.Millisecond
	retryPause = 200 * time.Millisecond
	// maxHops limits the requests for one URL when backends redirect.
	maxHops = 5
)

// fetched is the response at which a client ends up.
type fetched struct {
	traffic.Reply
	request     traffic.Request // the last one
	hung, loops bool
	unknown     bool // the response says nothing about the backend
	took        time.Duration
	shape       *shape.Shape
}

func (f *fetched) failed() bool {
	return f.hung || f.loops || f.Failure != nil || f.Status >= http.StatusInternalServerError
}

func (f *fetched) String() string {
	switch {
	case f.hung:
		return "no response in time"
	case f.loops:
		return "redirect loop"
	case f.Failure != nil && f.Status < http.StatusInternalServerError:
		return "a truncated response"
	}
	return strconv.Itoa(f.Status)
}

// run sends the requests and opens the connections that the plan was allotted.
func (p *plan) run(ctx context.Context) {
	var running sync.WaitGroup
	for _, c := range p.connects[:p.origins] {
		running.Go(func() { p.connect(ctx, c) })
	}
	slots, late := make(chan struct{}, concurrentURLs), time.Now().Add(startWithin)
	for i, c := range p.cases[:p.urls] {
		if slots <- struct{}{}; i >= concurrentURLs && !time.Now().Before(late) {
			break
		}
		running.Go(func() {
			defer func() { <-slots }()
			p.compareURL(ctx, c)
		})
	}
	running.Wait()
	p.compareURLsWithEachOther()
}

// compareURL asks the old backend twice and then the new one. A difference must occur twice, and the
// old backend must not show it afterwards, so that a short outage is not blamed on the change.
func (p *plan) compareURL(ctx context.Context, c *urlCase) {
	timeout := newTimeout
	askOld := func() bool {
		if c.target != nil {
			return true
		}
		f := p.fetch(ctx, p.Before, c.request, nil, oldTimeout)
		c.old, c.oldFailed, timeout = append(c.old, f), f.unknown || f.failed(), max(timeout, 3*f.took)
		return !c.oldFailed
	}
	askNew := func() *fetched {
		r := &c.request
		if c.target != nil {
			r = c.target
		}
		c.now = append(c.now, p.fetch(ctx, p.After, *r, c.origin, timeout))
		return c.now[len(c.now)-1]
	}
	for range 2 {
		if !askOld() {
			return
		}
	}
	first := askNew()
	found, judged := p.judge(c, first)
	switch {
	case first.unknown:
		return
	case found != nil:
		wait.Sleep(ctx, retryPause)
	case c.target != nil, !c.slower() && bytes.Equal(first.Body, c.old[1].Body):
		c.judged = judged
		return
	}
	// Without a difference, the second response shows what varies anyway.
	second := askNew()
	again, _ := p.judge(c, second)
	if (found == nil) != (again == nil) || second.unknown || (found != nil || c.slower()) && !askOld() {
		c.now = nil
		return
	}
	c.harm, c.judged = p.judge(c, second) // now with the third old response
}

// fetch sends r and follows redirects within the zone.
func (p *plan) fetch(ctx context.Context, v *edge.View, r traffic.Request, origin *pool.Origin, timeout time.Duration) *fetched {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	z, began, f := v.Host(r.Host), time.Now(), new(fetched)
	var seen []string
	for cookies, waited := false, time.Duration(0); ; {
		var pinned *pool.Origin
		if a := replay.Arrive(v, &r); a != nil && slices.Contains(primaryOrigins(a.Forwarding), origin) {
			pinned = origin
		}
		reply, err := traffic.SendTo(limited, p.recorder, v, &r, pinned)
		waited += reply.Wait
		f.Reply, f.request, f.took, f.Wait = reply, r, time.Since(began), waited
		f.hung = errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
		// An origin may limit the rate of these requests.
		f.unknown = err != nil && !f.hung || reply.Status == http.StatusTooManyRequests
		location := reply.Header.Get("Location")
		if reply.Status/100 != 3 || location == "" {
			break
		}
		next, ok := replay.Redirected(v, r, location)
		if !ok || v.Host(next.Host) != z || credential.InRequest(nil, next.Query, nil) {
			break
		}
		// A browser would send the cookies back, which may end what looks like a loop.
		cookies, seen = cookies || reply.Header["Set-Cookie"] != nil, append(seen, fmt.Sprint(r.TLSVersion, r.Header["X-Forwarded-Proto"], r.Host, r.Target()))
		if repeats := slices.Contains(seen[:len(seen)-1], seen[len(seen)-1]); repeats || len(seen) == maxHops {
			f.loops = repeats && !cookies
			break
		}
		r = next
	}
	f.shape = shape.Of(f.Header, f.Body, f.Complete && r.Method == http.MethodGet)
	return f
}
