package probe

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
)

// When failures rise, the node repeats a few of the failed requests with the previous view. If they
// fail there too, undoing the change would not help.

const (
	repeatInterval = 5 * time.Second // for each kind of failure of a host or path group
	repeatTimeout  = 10 * time.Second
	maxRepeating   = 16 // kinds at once, for each rollout
	// sharedFor is how long a failure of both views explains further failures, unless only the live
	// view fails in a later repetition. The last failures of an outage are counted after it has ended.
	sharedFor = 30 * time.Second
	// patientWait is a response time after which clients start to leave.
	patientWait = 2 * time.Second
)

// repeatKey identifies a kind of failure. All steps of latency share one.
type repeatKey struct{ zone, host, group, variant, key string }

type repetition struct {
	running  bool
	started  time.Time
	blamed   uint64 // the number of failures at that time
	done     bool
	old      []traffic.Reply
	sharedAt time.Time
	// frontPage is set if no failed request could be repeated. old then only shows whether the
	// previous origin is still there.
	frontPage bool
}

// result counts the repeated requests that failed with the previous view.
func (r *repetition) result(rise evidence.Rise) verdict.Proportion { return r.failures(r.old, rise) }

func (r *repetition) failures(replies []traffic.Reply, rise evidence.Rise) verdict.Proportion {
	p := verdict.Proportion{Total: uint64(len(replies))}
	for i := range replies {
		if r.frontPage && replies[i].Status >= http.StatusBadGateway || !r.frontPage && fails(&replies[i], rise) {
			p.Failed++
		}
	}
	return p
}

// fails reports whether a reply is a server error or shows the failure that has risen.
func fails(r *traffic.Reply, rise evidence.Rise) bool {
	switch {
	case r.Status >= http.StatusInternalServerError || r.Failure != nil:
		return true
	case rise.Signal == evidence.ClientErrors:
		return r.Status >= http.StatusBadRequest
	case rise.Signal == evidence.OriginRedirects:
		return r.Status/100 == 3
	case rise.Signal == evidence.Latency:
		return r.Wait >= evidence.LatencyStep(rise.Step)*3/4
	}
	return rise.Signal == evidence.Abandoned && r.Wait >= patientWait
}

// withoutMissing makes the replies that found no page count as successes.
func withoutMissing(replies []traffic.Reply) []traffic.Reply {
	for i := range replies {
		if replay.Missing(replies[i].Status) {
			replies[i].Status = http.StatusOK
		}
	}
	return replies
}

func most(p verdict.Proportion) bool { return 2*p.Failed > p.Total }

// repeater holds the repetitions of one rollout.
type repeater struct {
	work    sync.WaitGroup
	mu      sync.Mutex
	all     map[repeatKey]*repetition
	running int
}

// repeatFailures starts the repetitions that are due, and adds the known results to the subjects.
func (s *session) repeatFailures(ctx context.Context, subjects []evidence.TrafficSubject, now time.Time) {
	for i := range subjects {
		subject := &subjects[i]
		hasFailures := len(subject.Trends) > 0 || slices.ContainsFunc(subject.Groups, func(g evidence.TrafficGroup) bool { return len(g.Trends) > 0 })
		if !hasFailures || !s.mayRepeat(subject.Host) {
			continue
		}
		for _, rise := range evidence.Rises(subject, s.margin()) {
			counts, trends := &subject.After, subject.Trends
			for i := range subject.Groups {
				if g := &subject.Groups[i]; g.Name == rise.Group && g.Variant == rise.Variant {
					counts, trends = &g.After, g.Trends
				}
			}
			trend, blame := trends[rise.Key], counts.Blame[rise.Key]
			blamed, _ := blame.Clients.Weigh()
			trend.Repeated, trend.Repeating = s.repeat(ctx, subject, rise, blamed, now)
			trends[rise.Key] = trend
		}
	}
}

// mayRepeat reports whether the host was served before the change, and its zone allows repetitions.
func (s *session) mayRepeat(host string) bool {
	was, now := s.watch.Before.Host(host), s.watch.After.Host(host)
	return was != nil && now != nil && was.Config.ID == now.Config.ID && !was.Config.Settings.NoCompare && !now.Config.Settings.NoCompare
}

func (s *session) repeat(
	ctx context.Context, subject *evidence.TrafficSubject, rise evidence.Rise, blamed uint64, now time.Time,
) (_ verdict.Proportion, pending bool) {
	p, key := &s.repeater, repeatKey{subject.Zone, subject.Host, rise.Group, rise.Variant, rise.Key}
	if rise.Signal == evidence.Latency {
		key.key = string(rise.Signal)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.all[key]
	if r == nil {
		r = new(repetition)
		p.all[key] = r
	}
	if r.running || p.running >= maxRepeating || r.done && (blamed <= r.blamed || now.Sub(r.started) < repeatInterval) {
		return r.result(rise), !r.done
	}
	// A result from before a pause says nothing about these failures.
	r.done = r.done && now.Sub(r.started) < sharedFor
	r.running, r.started, r.blamed = true, now, blamed
	p.running++
	next := repetition{started: now, blamed: blamed, done: true}
	requests, recentlyShared := s.watch.Failed(subject, rise, now), now.Sub(r.sharedAt) < sharedFor
	if next.frontPage = len(requests) == 0; next.frontPage {
		requests = s.m.frontPageRequests(s.watch.Before, subject.Host)
	}
	p.work.Go(func() {
		next.old = s.m.send(ctx, s.watch.Before, requests)
		if rise.Signal == evidence.ClientErrors && most(next.result(rise)) && s.introduces(ctx, requests) {
			next.old = withoutMissing(next.old)
		}
		if most(next.result(rise)) {
			next.sharedAt = now
			traffic.ShareBlame(s.watch, key.zone, key.host, rise.Signal, now.Add(sharedFor))
		} else if recentlyShared && !most(next.failures(s.m.send(ctx, s.m.c.Live(), requests), rise)) {
			next.old = nil
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.running--; next.old == nil && recentlyShared {
			next.old, next.frontPage, next.sharedAt = r.old, r.frontPage, r.sharedAt
		}
		*r = next
	})
	return r.result(rise), !r.done
}

// send sends the requests at once with a view, and returns the replies to those that were sent.
func (m *Monitor) send(ctx context.Context, view *edge.View, requests []traffic.Request) (replies []traffic.Reply) {
	ctx, cancel := context.WithTimeout(ctx, repeatTimeout)
	defer cancel()
	var all sync.WaitGroup
	var mu sync.Mutex
	for i := range requests {
		all.Go(func() {
			reply, err := traffic.Send(ctx, m.c.Traffic, view, &requests[i])
			if errors.Is(err, context.DeadlineExceeded) {
				reply.Status, err = http.StatusGatewayTimeout, nil
			}
			mu.Lock()
			defer mu.Unlock()
			if reply.Header, reply.Body = nil, nil; err == nil {
				replies = append(replies, reply)
			}
		})
	}
	all.Wait()
	return replies
}

// frontPageRequests returns the request for "/" on host, over HTTPS if the view offers it.
func (m *Monitor) frontPageRequests(view *edge.View, host string) []traffic.Request {
	switch {
	case strings.HasPrefix(host, "*"):
		return nil
	case m.offers(view, "https", host):
		return []traffic.Request{m.frontPageOf("https", host)}
	}
	return []traffic.Request{m.frontPageOf("http", host)}
}

// failsWithout returns a function that reports whether one of the requests returns 5xx with the view
// from before the change.
func (s *session) failsWithout(requests []traffic.Request) func(context.Context) bool {
	return func(ctx context.Context) bool { return s.failsIn(ctx, s.watch.Before, requests) }
}

func (s *session) failsIn(ctx context.Context, view *edge.View, requests []traffic.Request) bool {
	allowed := slices.DeleteFunc(slices.Clone(requests), func(r traffic.Request) bool { return !s.mayRepeat(r.Host) })
	return slices.ContainsFunc(s.m.send(ctx, view, allowed), func(r traffic.Reply) bool {
		return r.Status >= http.StatusInternalServerError
	})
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
	assetsIn := func(view *edge.View) (assets []runner.Asset) {
		r := runner.InProcess(s.m.backends.Node, s.m.c.Traffic, view, nil)
		for _, page := range s.m.frontPageRequests(view, requests[0].Host) {
			assets = r.Assets(r.Fetch(ctx, page))
		}
		return assets
	}
	before := assetsIn(s.watch.Before)
	wasNamed := func(r traffic.Request) bool { return !(&runner.Asset{Request: r}).Introduced(before) }
	isNew := func(a runner.Asset) bool { return a.Introduced(before) }
	return len(before) > 0 && !slices.ContainsFunc(requests, wasNamed) && slices.ContainsFunc(assetsIn(s.watch.After), isNew)
}
