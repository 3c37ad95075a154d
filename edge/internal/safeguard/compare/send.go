package compare

import (
	"bytes"
	"cmp"
	"context"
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

// The time limits depend on how long the old backend took for the sampled requests. The preview's
// deadline also applies.
const (
	// A URL without a sampled time is expected to take unknownWait. longestWait caps the others.
	unknownWait = 600 * time.Millisecond
	longestWait = 1200 * time.Millisecond
	// slowPage is the time from which a second round is spent only on confirming a difference.
	slowPage = 500 * time.Millisecond
	// concurrentURLs limits the requests in flight to each of a zone's backends. Slow pages get twice that.
	concurrentURLs = 4
	// No URL starts after startWithin, or after one and a half times the slowest page if that is longer.
	startWithin = time.Second
	// The old backend gets oldTimeout, or two and a half times the expected time. The new backend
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
	var slowest time.Duration
	for _, c := range p.cases[:p.urls] {
		slowest, c.gap = max(slowest, c.expected), gapTime
	}
	concurrent := concurrentURLs
	if slowest >= slowPage {
		concurrent *= 2
	}
	slots, late := make(chan struct{}, concurrent), time.Now().Add(max(startWithin, slowest*3/2))
	for i, c := range p.cases[:p.urls] {
		slots <- struct{}{}
		if i >= concurrent && !time.Now().Before(late) {
			break
		}
		running.Go(func() {
			defer func() { <-slots }()
			c.gap = p.compareURL(ctx, c)
			if c.gap != "" {
				c.now, c.harm, c.judged = nil, nil, false
			}
		})
	}
	running.Wait()
	p.excuseRetiredFiles()
	p.compareURLsWithEachOther()
}

// compareURL requests a URL from both backends, in up to two rounds. A difference must occur in both,
// while the old backend works, so that a short outage is not blamed on the change. It returns why
// there is no result, or "".
func (p *plan) compareURL(ctx context.Context, c *urlCase) gap {
	if why := p.round(ctx, c); why != "" {
		return why
	}
	first := c.now[0]
	c.harm, c.judged = p.judge(c, first)
	switch {
	case c.harm != nil:
		wait.Sleep(ctx, retryPause)
	case c.target != nil:
		return ""
	case c.slower():
	case c.old[0].took >= slowPage, bytes.Equal(first.Body, c.old[0].Body):
		return ""
	}
	// Without a difference, the second round shows what varies anyway.
	if why := p.round(ctx, c); why != "" {
		return why
	}
	// A third old response rules out more chance differences, if there is time for it.
	found, _ := p.judge(c, c.now[1])
	if suspect := found != nil || c.slower(); suspect && c.target == nil && c.old[0].took < slowPage {
		if why := p.askOld(ctx, c); why != "" {
			return why
		}
	}
	earlier, _ := p.judge(c, first)
	c.harm, c.judged = p.judge(c, c.now[1])
	if (earlier == nil) != (c.harm == nil) {
		return gapUnsteady
	}
	return ""
}

// round requests the URL from both backends at once.
func (p *plan) round(ctx context.Context, c *urlCase) (why gap) {
	limited, giveUp := context.WithCancel(ctx)
	defer giveUp()
	began, response := time.Now(), make(chan *fetched, 1)
	go func() { response <- p.fetch(limited, p.After, c, c.origin) }()
	if c.target == nil {
		why = p.askOld(ctx, c)
	}
	patience := max(newTimeout, 3*time.Since(began)) - time.Since(began)
	if why != "" {
		patience = 0
	}
	defer time.AfterFunc(patience, giveUp).Stop()
	now := <-response
	c.now = append(c.now, now)
	switch {
	case why != "":
		return why
	case ctx.Err() != nil:
		return gapTime
	case now.unknown:
		return gapUnsteady
	}
	return ""
}

func (p *plan) askOld(ctx context.Context, c *urlCase) gap {
	limited, cancel := context.WithTimeout(ctx, max(oldTimeout, cmp.Or(c.expected, unknownWait)*5/2))
	defer cancel()
	f := p.fetch(limited, p.Before, c, nil)
	c.old = append(c.old, f)
	switch {
	case ctx.Err() != nil:
		return gapTime
	case f.unknown || f.failed():
		return gapOldFailed
	}
	return ""
}

// fetch sends the request of c, and follows redirects within the zone unless c is a zone check. The
// backend hangs if ctx ends first.
func (p *plan) fetch(ctx context.Context, v *edge.View, c *urlCase, origin *pool.Origin) *fetched {
	r := *cmp.Or(c.target, &c.request)
	z, began, f := v.Host(r.Host), time.Now(), new(fetched)
	var seen []string
	for cookies, waited := false, time.Duration(0); ; {
		var pinned *pool.Origin
		if a := replay.Arrive(v, &r); a != nil && slices.Contains(primaryOrigins(a.Forwarding), origin) {
			pinned = origin
		}
		reply, err := traffic.SendTo(ctx, p.recorder, v, &r, pinned)
		waited += reply.Wait
		f.Reply, f.request, f.took, f.Wait = reply, r, time.Since(began), waited
		f.hung = err != nil && ctx.Err() != nil
		// An origin may limit the rate of these requests.
		f.unknown = err != nil && !f.hung || reply.Status == http.StatusTooManyRequests
		location := reply.Header.Get("Location")
		if reply.Status/100 != 3 || location == "" || c.check != "" {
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
