package compare

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/shape"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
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
)

// fetched is a response with its shape.
type fetched struct {
	*runner.Response
	shape *shape.Shape
}

// run sends the requests and opens the connections that the plan was allotted.
func (p *plan) run(ctx context.Context) {
	var running sync.WaitGroup
	for _, c := range p.connects[:p.origins] {
		running.Go(func() { p.connect(ctx, c) })
	}
	running.Go(func() { p.runChecks(ctx) })
	running.Go(func() { p.testGuards(ctx) })
	running.Go(func() { p.testClosed(ctx) })
	if p.mayContact {
		running.Go(func() { p.testFiles(ctx) })
	}
	for _, page := range p.scans[:p.scanned] {
		running.Go(func() { p.scan(ctx, page) })
	}
	var slowest time.Duration
	for _, c := range p.cases[:p.urls] {
		slowest, c.gap = max(slowest, c.expected), gapTime
	}
	concurrent := concurrentURLs
	if slowest >= slowPage {
		concurrent *= 2
	}
	if slices.ContainsFunc(p.cases[:p.urls], p.reachesPHP) {
		concurrent = traffic.ConcurrentPHP / 2 // each URL goes to both versions at once
	}
	slots, late := make(chan struct{}, concurrent), time.Now().Add(max(startWithin, slowest*3/2))
	for i, c := range p.cases[:p.urls] {
		slots <- struct{}{}
		if i >= concurrent && !p.patient && !time.Now().Before(late) {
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
	pages := p.namingPages()
	p.excuseRetiredFiles(pages)
	p.excuseFallbackPages()
	p.compareURLsWithEachOther()
	p.loadAssets(ctx, pages)
}

// runChecks runs the checks that need no server, and as many others as the plan was allotted.
func (p *plan) runChecks(ctx context.Context) {
	var running errgroup.Group
	running.SetLimit(concurrencyIn(p.change.After))
	remote := 0
	for _, c := range p.checks {
		if c.remote {
			remote++
		}
		if !c.remote || remote <= p.checked {
			running.Go(func() error {
				p.runCheck(ctx, c)
				return nil
			})
		}
	}
	_ = running.Wait() // no task returns an error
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
	case c.old[0].Took >= slowPage, bytes.Equal(first.Body, c.old[0].Body):
		return ""
	}
	// Without a difference, the second round shows what varies anyway.
	if why := p.round(ctx, c); why != "" {
		return why
	}
	// A third old response rules out more chance differences, if there is time for it.
	found, _ := p.judge(c, c.now[1])
	if suspect := found != nil || c.slower(); suspect && c.target == nil && c.old[0].Took < slowPage {
		if why := p.askOld(ctx, c); why != "" {
			return why
		}
	}
	earlier, _ := p.judge(c, first)
	c.harm, c.judged = p.judge(c, c.now[1])
	if (earlier == nil) != (c.harm == nil) {
		return gapUnsteady
	}
	status := func() int {
		ctx, cancel := context.WithTimeout(ctx, newTimeout)
		defer cancel()
		return p.fetch(ctx, p.After, c, c.origin).Status
	}
	if c.harm != nil && isStray(c.now[1].Status, status) {
		return gapUnsteady
	}
	return ""
}

// isStray reports whether a URL that has got a server error twice works within two more attempts. On a
// site with 5% of errors, one of 20 URLs fails twice in 5% of comparisons, and four times in 0.01%.
func isStray(last int, attempt func() (status int)) bool {
	if last < http.StatusInternalServerError {
		return false
	}
	for range 2 {
		if status := attempt(); status > 0 && status < http.StatusInternalServerError {
			return true
		}
	}
	return false
}

// statusOf returns the status for which a check or an asset has failed, 200 if it has not, or else 0.
func statusOf(failure error) int {
	if failure == nil {
		return http.StatusOK
	}
	if e, ok := errors.AsType[*runner.StatusError](failure); ok {
		return e.Status
	}
	return 0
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
	if p.patient {
		patience = finishTimeout
	}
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
	case now.Unknown:
		return gapUnsteady
	}
	return ""
}

func (p *plan) askOld(ctx context.Context, c *urlCase) gap {
	timeout := max(oldTimeout, cmp.Or(c.expected, unknownWait)*5/2)
	if p.patient {
		timeout = finishTimeout
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	f := p.fetch(limited, p.Before, c, nil)
	c.old = append(c.old, f)
	switch {
	case ctx.Err() != nil:
		return gapTime
	case f.Unknown || f.Failed():
		return gapOldFailed
	}
	return ""
}

// fetch sends the request of c. The backend hangs if ctx ends first.
func (p *plan) fetch(ctx context.Context, v *edge.View, c *urlCase, origin *pool.Origin) *fetched {
	sender := p.runner(v, origin)
	// The page to which a front page leads is allowed like the front page itself.
	if c.request.Target() != "/" {
		sender.URLs = p.known
	}
	r := sender.Fetch(ctx, *cmp.Or(c.target, &c.request))
	body := r.Body
	if c.private {
		r.Body = nil // the scripts that the page names could lead to an origin
	}
	// If time ran out while it was read, a page can look like another one, or unlike an equal one.
	if cutShort := !r.Complete && len(body) < traffic.MaxReplyBody; cutShort {
		body = nil
	}
	return &fetched{r, shape.Of(r.Header, body, r.Complete && r.Request.Method == http.MethodGet)}
}

func (p *plan) runner(v *edge.View, origin *pool.Origin) *runner.Runner {
	r := runner.InProcess(p.node, p.recorder, v, origin)
	r.Other = p.change.Before
	if v == p.Before {
		r.Other = p.change.After
	}
	return r
}
