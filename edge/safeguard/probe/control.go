package probe

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
)

// When failures rise, the node sends control requests with the previous view. If those fail too,
// undoing the change would not help.
//
// Say that a site has moved, and a quarter of its requests begin to get 502. The node repeats the
// last three failed requests with the old origin, until it has 48 replies. If both origins share
// the fault, an early reply shows that, and the node stops. In either case it adds six replies every
// 5 s while visitors fail, and reports the latest 48. Requests with credentials or a body cannot be
// repeated, so their control is the old front page. Once the bake warns, the failures can last for hours,
// so each of those rounds has only one request.

const (
	// These numbers of replies clear the previous view of a failure that strikes at random. A trial
	// has less time, and the change that it reverts was never reported as live.
	trialReplies, bakeReplies = 24, 48
	// urlReplies is the number of the latest replies that count for any other failure.
	urlReplies = 9
	// A control gets refreshReplies more replies after each refreshInterval with failures.
	refreshReplies  = 6
	refreshInterval = 5 * time.Second
	// maxControlLag is the longest time between a failure and the requests that are its control.
	maxControlLag = 15 * time.Second
	// controlLifetime is the pause in the failures after which earlier replies no longer count.
	controlLifetime = 30 * time.Second
	// maxControlRate limits a node's control requests for one host, per second, after bakeReplies.
	maxControlRate = 4
	maxRepeating   = 16 // controls at once, for each rollout
	// patientWait is a response time after which clients start to leave.
	patientWait = 2 * time.Second
)

// failureKey identifies a kind of failure of a host, or of one of its kinds of request.
type failureKey struct{ host, group, variant, key string }

// A control sends requests with the previous view, for all failures that need the same ones.
type control struct{ running bool }

// A risenFailure is a kind of failure that has become more frequent, with its control.
type risenFailure struct {
	evidence.Rise
	blamed   uint64    // the number of failures so far
	failedAt time.Time // when that last grew

	// replies holds the latest replies, oldest first. It has only those from the time of the failures.
	replies   []traffic.Reply
	repliedAt time.Time

	control  *control
	requests []traffic.Request
	chosenAt time.Time
	// frontPage is set if no failed request can be repeated. origin, if not nil, then gets the
	// request, and pageWorked says whether strangers could read that page before the change.
	frontPage, pageWorked bool
	origin                *pool.Origin
}

// repeater holds the control requests of one rollout.
type repeater struct {
	work     sync.WaitGroup
	mu       sync.Mutex
	failures map[failureKey]*risenFailure
	controls map[failureKey]*control
	running  int
}

// occursIn reports whether a reply is a server error or shows the failure.
func (f *risenFailure) occursIn(r *traffic.Reply) bool {
	switch {
	case r.Status >= http.StatusInternalServerError || r.Failure != nil:
		return true
	case f.Signal == evidence.ClientErrors && f.frontPage: // an API may never have had one
		return f.pageWorked && f.origin == nil && r.Status >= http.StatusBadRequest
	case f.Signal == evidence.ClientErrors:
		return r.Status >= http.StatusBadRequest
	case f.Signal == evidence.OriginRedirects: // many front pages redirect strangers
		return !f.frontPage && r.Status/100 == 3
	case f.Signal == evidence.Latency && f.frontPage:
		// The visitors' waits have at least doubled, so a shared cause adds half of the step or more.
		return r.Wait >= evidence.LatencyStep(f.Step)/2
	case f.Signal == evidence.Latency:
		return r.Wait >= evidence.LatencyStep(f.Step)*3/4
	}
	return f.Signal == evidence.Abandoned && r.Wait >= patientWait
}

// mayBeOver reports whether the last failure is so old that a success now would say nothing about it.
func (f *risenFailure) mayBeOver(now time.Time) bool { return now.Sub(f.failedAt) > maxControlLag }

// result counts the replies that have failed with the previous view.
func (f *risenFailure) result() verdict.Proportion {
	replies := f.replies
	if !evidence.StrikesAtRandom(f.Signal) {
		replies = latest(replies, urlReplies)
	}
	p := verdict.Proportion{Total: uint64(len(replies))}
	for i := range replies {
		if f.occursIn(&replies[i]) {
			p.Failed++
		}
	}
	return p
}

func latest(replies []traffic.Reply, n int) []traffic.Reply { return replies[max(len(replies)-n, 0):] }

// addControls starts the control requests that are due, and adds the known results to the subjects.
func (s *session) addControls(ctx context.Context, subjects []evidence.TrafficSubject, now time.Time) {
	s.repeater.mu.Lock()
	defer s.repeater.mu.Unlock()
	for i := range subjects {
		subject := &subjects[i]
		if !hasTrend(subject, func(evidence.Trend) bool { return true }) || !s.mayRepeat(subject.Host) {
			continue
		}
		for _, rise := range evidence.Rises(subject, s.margin()) {
			s.addControl(ctx, subject, rise, now)
		}
	}
}

// hasTrend reports whether a trend of the subject or of one of its kinds matches.
func hasTrend(s *evidence.TrafficSubject, matches func(evidence.Trend) bool) bool {
	trends := slices.Collect(maps.Values(s.Trends))
	for i := range s.Groups {
		trends = slices.AppendSeq(trends, maps.Values(s.Groups[i].Trends))
	}
	return slices.ContainsFunc(trends, matches)
}

func (s *session) addControl(ctx context.Context, subject *evidence.TrafficSubject, rise evidence.Rise, now time.Time) {
	counts, trends := &subject.After, subject.Trends
	for i := range subject.Groups {
		if g := &subject.Groups[i]; g.Name == rise.Group && g.Variant == rise.Variant {
			counts, trends = &g.After, g.Trends
		}
	}
	trend := trends[rise.Key]
	f := s.trackFailure(subject, rise, counts.Blame[rise.Key], now)
	// If the whole host shares an outage, each kind's own control could only miss it by chance.
	ofHost := subject.Trends[rise.Key]
	if evidence.StrikesAtRandom(rise.Signal) && evidence.IsShared(rise.Signal, &ofHost) {
		trend.Repeated, trend.Repeating = ofHost.Repeated, true
		trends[rise.Key] = trend
		return
	}

	lag := f.failedAt.Sub(f.repliedAt)
	if lag > controlLifetime && !s.warns {
		f.replies = nil
	}
	missing := s.repliesNeeded(f) - len(f.replies)
	trend.Repeated, trend.Inferred = f.result(), f.frontPage
	trend.Repeating = missing > 0 || lag > maxControlLag
	trends[rise.Key] = trend

	isShared := evidence.IsShared(rise.Signal, &trend)
	if isShared {
		traffic.ShareBlame(s.watch, subject, rise.Signal, f.replies, f.repliedAt.Add(controlLifetime))
	}
	switch {
	case f.control.running, s.repeater.running >= maxRepeating:
	case f.mayBeOver(now):
	case missing > 0 && !isShared:
		s.startControl(ctx, subject.Host, f, trend, missing)
	case lag <= 0, now.Sub(f.repliedAt) < refreshInterval:
	case s.warns:
		s.startControl(ctx, subject.Host, f, trend, 1)
	default:
		s.startControl(ctx, subject.Host, f, trend, min(refreshReplies, s.repliesNeeded(f)))
	}
}

func (s *session) repliesNeeded(f *risenFailure) int {
	switch {
	case !evidence.StrikesAtRandom(f.Signal):
		return len(f.requests)
	case s.watch.Phase() == traffic.Confirmed:
		return bakeReplies
	}
	return trialReplies
}

// trackFailure records whether a failure continues, and chooses its control requests.
func (s *session) trackFailure(subject *evidence.TrafficSubject, rise evidence.Rise, blame evidence.Blame, now time.Time) *risenFailure {
	p := &s.repeater
	key := failureKey{subject.Host, rise.Group, rise.Variant, rise.Key}
	f := p.failures[key]
	if f == nil {
		f = &risenFailure{Rise: rise, failedAt: now}
		p.failures[key] = f
	}
	blamed, _ := blame.Clients.Weigh()
	if blamed > f.blamed {
		f.blamed, f.failedAt = blamed, now
	}
	if f.failedAt.Sub(f.chosenAt) < refreshInterval {
		return f
	}

	f.requests = s.watch.Failed(subject, rise, now)
	f.chosenAt = now
	f.origin = nil
	f.frontPage = len(f.requests) == 0
	if rise.Signal == evidence.Latency { // one reply serves all steps
		key.key = string(rise.Signal)
	}
	if f.frontPage { // and one front page serves all failures
		key = failureKey{host: subject.Host}
		f.requests = []traffic.Request{s.m.backendPageIn(s.watch.Before, subject.Host)}
		f.origin = s.oldOriginOf(subject)
		f.pageWorked = slices.ContainsFunc(s.probes, func(p *recurring) bool { return p.host == subject.Host && p.pageWorked })
	}
	if p.controls[key] == nil {
		p.controls[key] = new(control)
	}
	f.control = p.controls[key]
	if !f.frontPage {
		p.shareControl(subject.Host, f)
	}
	return f
}

// shareControl gives f the control and the replies of another failure that repeats the same requests. If
// only one kind fails, its host has those failures too, and a GET can have a side effect.
func (p *repeater) shareControl(host string, f *risenFailure) {
	for key, other := range p.failures {
		failsAlike := key.host == host && key.key == f.Key
		isTwin := other != f && failsAlike && !other.frontPage
		if !isTwin || !slices.Equal(urlsOf(other.requests), urlsOf(f.requests)) {
			continue
		}
		f.control = other.control
		if other.repliedAt.After(f.repliedAt) {
			f.replies, f.repliedAt = slices.Clone(other.replies), other.repliedAt
		}
		return
	}
}

func urlsOf(requests []traffic.Request) (urls []string) {
	for i := range requests {
		urls = append(urls, requests[i].Path+"?"+requests[i].Query)
	}
	slices.Sort(urls)
	return slices.Compact(urls)
}

// startControl sends up to n control requests in the background, a few at a time.
func (s *session) startControl(ctx context.Context, host string, f *risenFailure, trend evidence.Trend, n int) {
	n = s.m.allowControl(host, n)
	if n == 0 {
		return
	}
	p := &s.repeater
	c, origin := f.control, f.origin
	c.running = true
	p.running++
	requests := slices.Repeat(f.requests, n)[:n]
	p.work.Go(func() {
		for batch := range slices.Chunk(requests, traffic.MaxRepeated) {
			replies := s.sendControl(ctx, f.Signal, origin, batch)
			p.mu.Lock()
			p.addReplies(c, replies, s.m.c.Now())
			trend.Repeated = f.result()
			stillFails := slices.ContainsFunc(replies, func(r traffic.Reply) bool { return f.occursIn(&r) })
			p.mu.Unlock()
			// The origin may be overloaded, so it gets no more requests than are needed.
			if ctx.Err() != nil || (stillFails && evidence.IsShared(f.Signal, &trend)) {
				break
			}
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		c.running = false
		p.running--
	})
}

func (p *repeater) addReplies(c *control, replies []traffic.Reply, now time.Time) {
	for _, f := range p.failures {
		if f.control == c && !f.mayBeOver(now) {
			f.replies = latest(append(f.replies, replies...), bakeReplies)
			f.repliedAt = now
		}
	}
}

func (s *session) sendControl(ctx context.Context, signal evidence.Signal, origin *pool.Origin, requests []traffic.Request) []traffic.Reply {
	replies := s.m.send(ctx, s.watch.Before, origin, requests...)
	isMissing := func(r traffic.Reply) bool { return replay.Missing(r.Status) }
	if signal != evidence.ClientErrors || !slices.ContainsFunc(replies, isMissing) || !s.introduces(ctx, requests) {
		return replies
	}
	for i := range replies {
		if isMissing(replies[i]) {
			replies[i].Status = http.StatusOK
		}
	}
	return replies
}

// allowControl returns how many of n control requests the node may send for a host now. All trials
// and bakes share that limit.
func (m *Monitor) allowControl(host string, n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.c.Now()
	maps.DeleteFunc(m.controlRates, func(_ string, l *rate.Limiter) bool { return l.TokensAt(now) >= bakeReplies })
	limiter := m.controlRates[host]
	if limiter == nil {
		limiter = rate.NewLimiter(maxControlRate, bakeReplies)
		m.controlRates[host] = limiter
	}
	n = min(n, int(limiter.TokensAt(now)))
	limiter.AllowN(now, n)
	return n
}
