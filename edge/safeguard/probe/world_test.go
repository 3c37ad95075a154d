package probe

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/filesample"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/verdict"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// call is a simulated request.
type call struct {
	client       netip.Addr
	method, path string
}

// response is what an origin does with a call.
type response struct {
	status int
	wait   time.Duration
}

var usualResponse = response{http.StatusOK, 20 * time.Millisecond}

// world drives the real counting, repetition and assessment with timestamps instead of a network.
type world struct {
	t        *testing.T
	random   *rand.Rand
	now      time.Time
	nodes    []*simulatedNode
	criteria evidence.Criteria
	// reporting holds back the repetitions that a report starts, so that their results always go
	// into the next report.
	reporting sync.RWMutex

	visitors float64       // requests per second
	also     func() []call // further requests in each step
	// origin overrides the response of the old or the new origin, unless it returns no status.
	origin  func(c call, changed bool) response
	limited func(c call) bool // whether a rate limit rule rejects the call
	// details adds the headers and the body's size to a call's request. It returns the response's headers.
	details func(c call, changed bool, r *traffic.Request) http.Header
	// restarts makes the nodes forget all but their lists before the change.
	restarts bool
}

type simulatedNode struct {
	*session
	live, next *edge.View
	nextProbe  time.Time
}

func originAt(address string) *zone.Zone {
	return site(1, "a", zone.Origin{Name: "a", Address: address})
}

func movedOrigin() *zone.Zone { return originAt("127.0.0.3:80") }

// newWorld returns nodes that are about to change the zone to next.
func newWorld(t *testing.T, seed uint64, nodes int, next *zone.Zone) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1e9, 0), visitors: 10}
	w.criteria = evidence.Criteria{Margin: 0.01, Soak: 5 * time.Second, Bake: true}
	builder := &node{t: t}
	snapshots := [2]*snapshot.Snapshot{builder.snapshot(originAt("127.0.0.2:80")), builder.snapshot(next)}
	for range nodes {
		// A view belongs to one recorder.
		var views [2]*edge.View
		for i, s := range snapshots {
			var err error
			if views[i], err = edge.Compile(views[0], s, uint64(i+1), edge.Options{}); err != nil {
				t.Fatal(err)
			}
		}
		n, clock := &simulatedNode{live: views[0]}, func() time.Time { return w.now }
		m := NewMonitor(MonitorConfig{Config: Config{Live: func() *edge.View { return n.live }, Now: clock}, Traffic: NewTraffic(clock)})
		traffic.SetProxy(m.c.Traffic, w)
		n.session, n.next = newSession(m, Rollout{Members: nodes, Margin: 100}), views[1]
		w.nodes = append(w.nodes, n)
	}
	return w.withSampling(seed)
}

// withSampling seeds the nodes' choice of samples, independently of the traffic.
func (w *world) withSampling(seed uint64) *world {
	for i, n := range w.nodes {
		traffic.SetRandom(n.m.c.Traffic, rand.NewPCG(seed, uint64(2+i)))
	}
	return w
}

var (
	pages        = strings.Fields("/ / / /about /blog/news /products/7 /products/31 /static/app.js /static/app.css /api/items /search")
	missingPages = strings.Fields("/.env /wp-login.php /admin/config.php /api/v1/debug /static/.git/config /backup.zip /products/shell.php")
)

func address(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
}

func (w *world) visit() call {
	c := call{address(w.random.IntN(5000)), http.MethodGet, pages[w.random.IntN(len(pages))]}
	switch w.random.IntN(100) {
	case 0:
		c.method, c.path = http.MethodPost, "/checkout"
	case 1, 2:
		c.method, c.path = http.MethodPost, "/login"
	}
	return c
}

// stranger returns an address that is not a visitor's.
func (w *world) stranger() netip.Addr { return address(1<<20 + w.random.IntN(1<<20)) }

// chance reports whether an event with the given mean interval occurs in this step.
func (w *world) chance(mean time.Duration) bool {
	return w.random.Float64() < step.Seconds()/mean.Seconds()
}

func (w *world) respond(c call, changed bool) response {
	if w.origin != nil {
		if r := w.origin(c, changed); r.status != 0 {
			return r
		}
	}
	if slices.Contains(missingPages, c.path) {
		return response{status: http.StatusNotFound}
	}
	return usualResponse
}

func (w *world) Send(_ context.Context, v *edge.View, r *traffic.Request, _ *pool.Origin) (traffic.Reply, error) {
	w.reporting.RLock()
	defer w.reporting.RUnlock()
	got := w.respond(call{r.Peer, r.Method, r.Path}, v.Generation() > 1)
	return traffic.Reply{Status: got.status, Wait: got.wait}, nil
}

// SendPartly is tested with real nodes.
func (*world) SendPartly(context.Context, *edge.View, *traffic.Request, traffic.Part) (traffic.Reply, error) {
	return traffic.Reply{}, traffic.ErrNotSent
}

func (*world) Connect(context.Context, *edge.Zone, string, *pool.Origin, edge.Origin) error {
	return nil
}

// limitObserver reports rate limit rules to the visit, as the proxy does.
type limitObserver struct {
	visit   *traffic.Visit
	limited func() bool
}

func (limitObserver) Matched(*rules.Rule) {}

func (o limitObserver) RateLimit(rule *rules.Rule) time.Duration {
	if o.visit.Limiting(rule); o.limited() {
		return time.Second
	}
	return 0
}

// serve makes the calls of the proxy for one request.
func (w *world) serve(c call) {
	n := w.nodes[w.random.IntN(len(w.nodes))]
	z := n.live.Host(firstHost)
	if c.method == "" { // a handshake, which fails if it has a path
		traffic.CountHandshake(n.m.c.Traffic, n.live, firstHost, c.client, c.path != "")
		return
	}
	var v traffic.Visit
	sample := traffic.Request{Method: c.method, Host: firstHost, Path: c.path, Peer: c.client, Header: http.Header{}}
	var replyHeader http.Header
	if w.details != nil {
		replyHeader = w.details(c, n.live == n.next, &sample)
	}
	if n.m.c.Traffic.Begin(&v, n.live, z, firstHost, c.path, nil, w.now) {
		v.Capture(&sample)
	}
	r := decision.Request{Request: rules.Request{
		Host: firstHost, Method: c.method, Path: c.path, Target: c.path, Scheme: "http", Client: c.client,
		Header: sample.Header,
	}, ContentLength: sample.ContentLength}
	var d decision.Decision
	v.Deciding(&r)
	decision.Decide(&d, z, &r, limitObserver{&v, func() bool { return w.limited != nil && w.limited(c) }})
	v.Decided(z, &d)
	got := response{status: d.Status}
	if d.Outcome == decision.Forward {
		got = w.respond(c, n.live == n.next)
		v.Responded(w.now.Add(got.wait))
	}
	if traffic.NeedsEnding(&v, got.status) {
		traffic.ReportEnding(&v, &traffic.Ending{
			Request: &http.Request{Method: c.method, Header: sample.Header}, Client: c.client, Decision: &d,
			Status: got.status, Header: replyHeader, At: w.now,
		})
	}
	v.End(got.status, w.now.Add(got.wait))
}

const step = 100 * time.Millisecond

func (w *world) step() {
	w.now = w.now.Add(step)
	for at := w.random.ExpFloat64(); at < w.visitors*step.Seconds(); at += w.random.ExpFloat64() {
		w.serve(w.visit())
	}
	if w.also != nil {
		for _, c := range w.also() {
			w.serve(c)
		}
	}
}

// publish gathers a baseline for two minutes, and then switches all nodes.
func (w *world) publish() *world {
	for range 2 * time.Minute / step {
		w.step()
	}
	return w.switchNodes()
}

func (w *world) switchNodes() *world {
	for _, n := range w.nodes {
		if w.restarts {
			w.restart(n)
		}
		recorder := n.m.c.Traffic
		n.watch, n.switchedAt = recorder.Watch(n.live, n.next), w.now
		recorder.Swapping(n.live, n.next)
		if n.live = n.next; w.criteria.Bake {
			recorder.Settled(n.live)
		}
		front := []traffic.Request{n.m.frontPageOf("http", firstHost)}
		if z := n.live.Host(firstHost); affects(traffic.HandlingOf(traffic.Change{Before: n.watch.Before.Host(firstHost), After: z}), front) {
			n.probes = []*recurring{{kind: "hosts", zone: z, host: firstHost, failsWithout: n.failsWithout(front, http.StatusBadRequest), ask: func(context.Context) error {
				return schemeProbe{before: http.StatusOK}.compare(w.respond(call{method: http.MethodGet, path: "/"}, true).status)
			}}}
		}
	}
	return w
}

// restart gives a node a new recorder, which has only the stored lists.
func (w *world) restart(n *simulatedNode) {
	lists := traffic.EncodeLists(n.m.c.Traffic)
	var err error
	if n.live, err = edge.Compile(nil, n.live.Snapshot(), 1, edge.Options{}); err != nil {
		w.t.Fatal(err)
	}
	if n.next, err = edge.Compile(n.live, n.next.Snapshot(), 2, edge.Options{}); err != nil {
		w.t.Fatal(err)
	}
	recorder := NewTraffic(n.m.c.Now)
	traffic.SetProxy(recorder, w)
	traffic.SetRandom(recorder, rand.NewPCG(w.random.Uint64(), 1))
	if err := traffic.RestoreLists(recorder, n.live, lists); err != nil {
		w.t.Fatal(err)
	}
	n.m.c.Traffic = recorder
}

// watch runs for d, and returns the first harmful finding and its time.
func (w *world) watch(d time.Duration) (harm *evidence.HealthFinding, after time.Duration) {
	interval := evidence.ReportInterval(len(w.nodes), false)
	if w.criteria.Bake {
		interval = midBakeSlowdown * evidence.ReportInterval(len(w.nodes), true)
	}
	var calmUntil time.Duration
	for after = step; after <= d; after += step {
		w.step()
		for _, n := range w.nodes {
			if len(n.probes) > 0 && !w.now.Before(n.nextProbe) {
				n.nextProbe = w.now.Add(cmp.Or(n.runProbe(w.t.Context(), n.probes[0]), bakeInterval))
			}
		}
		if after%interval != 0 || after < calmUntil {
			continue
		}
		var members []evidence.Member
		for i, n := range w.nodes {
			w.reporting.Lock()
			members = append(members, evidence.Member{Name: strconv.Itoa(i), Report: n.evidence(w.t.Context()), ReportedAt: w.now})
			w.reporting.Unlock()
			n.repeater.work.Wait()
		}
		if a := evidence.Assess(w.criteria, members); a.Verdict == verdict.Harmful {
			return &a.Findings[0], after
		}
		// To save time, skip the looks at which no failure can have lasted long enough.
		if w.criteria.Bake && !slices.ContainsFunc(members, hasRecentFailures) {
			calmUntil = after + evidence.Persistence - 2*evidence.SlotTime
		}
	}
	return nil, d
}

func hasRecentFailures(m evidence.Member) bool {
	recent := func(trends map[string]evidence.Trend) bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(trends)), func(t evidence.Trend) bool { return t.Slots != nil })
	}
	return len(m.Report.Findings) > 0 || slices.ContainsFunc(m.Report.Subjects, func(s evidence.TrafficSubject) bool {
		return recent(s.Trends) || slices.ContainsFunc(s.Groups, func(g evidence.TrafficGroup) bool { return recent(g.Trends) })
	})
}

// withNoise adds scanners, and origin outages of 2 to 10 s every ten minutes on average. The old
// origin shares half of the outages.
func (w *world) withNoise() *world {
	var left, perStep int
	var scanner netip.Addr // invalid if each request has another address
	var outageEnd time.Time
	var shared bool
	w.also = func() (calls []call) {
		if w.chance(10 * time.Minute) {
			outageEnd, shared = w.now.Add(2*time.Second+time.Duration(w.random.Int64N(int64(8*time.Second)))), w.random.IntN(2) == 0
		}
		if left <= 0 && w.chance(40*time.Second) {
			if left, perStep, scanner = 24, 1, w.stranger(); w.random.IntN(10) == 0 {
				left, perStep = 200, 2
			}
			if w.random.IntN(3) == 0 {
				scanner = netip.Addr{}
			}
		}
		for range min(left, perStep) {
			calls, left = append(calls, call{cmp.Or(scanner, w.stranger()), http.MethodGet, missingPages[w.random.IntN(len(missingPages))]}), left-1
		}
		return calls
	}
	w.origin = func(_ call, changed bool) response {
		if w.now.Before(outageEnd) && (changed || shared) {
			return response{status: http.StatusServiceUnavailable}
		}
		return response{}
	}
	return w
}

func (*world) CheckPHP(*edge.Zone, *zone.PHP) ([]traffic.Mistake, error) { return nil, nil }

func (*world) CheckFiles(*edge.Zone, zone.Files, []zone.Files) ([]traffic.Mistake, error) {
	return nil, nil
}

func (*world) SampleFiles(*edge.Zone, zone.Files, string) filesample.Sample {
	return filesample.Sample{}
}
