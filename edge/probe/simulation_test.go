package probe

import (
	"cmp"
	"context"
	"flag"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/edge/internal/traffic"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/evidence"
	"github.com/guardyn-edge/guardyn/internal/verdict"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

var simulatedBakes = flag.Int("bakes", 12, "the number of harmless bakes to simulate")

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

	visitors float64       // requests per second
	also     func() []call // further requests in each step
	// origin overrides the response of the old or the new origin, unless it returns no status.
	origin  func(c call, changed bool) response
	limited func(c call) bool // whether a rate limit rule rejects the call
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
	got := w.respond(call{r.Peer, r.Method, r.Path}, v.Generation() > 1)
	return traffic.Reply{Status: got.status, Wait: got.wait}, nil
}

func (*world) Connect(context.Context, *edge.Zone, string, *pool.Origin, edge.Origin) error {
	return nil
}

type limitObserver bool

func (limitObserver) Matched(*rules.Rule) {}

func (o limitObserver) RateLimit(*rules.Rule) time.Duration {
	if o {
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
	if n.m.c.Traffic.Begin(&v, n.live, z, firstHost, c.path, nil, w.now) {
		v.Capture(&traffic.Request{Method: c.method, Host: firstHost, Path: c.path, Peer: c.client})
	}
	r := decision.Request{Request: rules.Request{Host: firstHost, Method: c.method, Path: c.path, Target: c.path, Scheme: "http", Client: c.client}}
	var d decision.Decision
	v.Deciding(&r)
	decision.Decide(&d, z, &r, limitObserver(w.limited != nil && w.limited(c)))
	v.Decided(z, &d)
	got := response{status: d.Status}
	if d.Outcome == decision.Forward {
		got = w.respond(c, n.live == n.next)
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
	for _, n := range w.nodes {
		recorder := n.m.c.Traffic
		n.watch, n.switchedAt = recorder.Watch(n.live, n.next), w.now
		recorder.Swapping(n.live, n.next)
		if n.live = n.next; w.criteria.Bake {
			recorder.Settled(n.live)
		}
		front := &url.URL{Scheme: "http", Host: firstHost, Path: "/"}
		if z := n.live.Host(firstHost); n.m.differs(traffic.HandlingOf(traffic.Change{Before: n.watch.Before.Host(firstHost), After: z}), front) {
			n.probes = []*recurring{{kind: "hosts", zone: z, host: firstHost, failsWithout: n.failsWithout([]*url.URL{front}), ask: func(context.Context) error {
				return schemeProbe{before: http.StatusOK}.compare(w.respond(call{method: http.MethodGet, path: "/"}, true).status)
			}}}
		}
	}
	return w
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
			members = append(members, evidence.Member{Name: strconv.Itoa(i), Report: n.evidence(w.t.Context()), ReportedAt: w.now})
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

func TestHarmlessBakes(t *testing.T) {
	var next, rolledBack atomic.Int64
	var workers sync.WaitGroup
	for range 2 {
		workers.Go(func() {
			for seed := next.Add(1); seed <= int64(*simulatedBakes); seed = next.Add(1) {
				if f, after := newWorld(t, uint64(seed), 1+int(seed%2), movedOrigin()).withNoise().publish().watch(30 * time.Minute); f != nil {
					rolledBack.Add(1)
					t.Logf("bake %d rolled back after %s: %s", seed, after, f.Message)
				}
			}
		})
	}
	workers.Wait()
	if t.Logf("%d of %d bakes rolled back", rolledBack.Load(), *simulatedBakes); rolledBack.Load()*100 > int64(*simulatedBakes) {
		t.Error("want at most 1%")
	}
}

// failing returns an origin that gives the response if it is the new one and the call matches.
func failing(r response, matches func(call) bool) func(call, bool) response {
	return func(c call, changed bool) response {
		if changed && matches(c) {
			return r
		}
		return response{}
	}
}

func every(call) bool         { return true }
func checkout(c call) bool    { return c.path == "/checkout" }
func notTheFront(c call) bool { return c.path != "/" }

func oneInTen() func(call) bool {
	var n atomic.Uint64
	return func(call) bool { return n.Add(1)*0x9e3779b97f4a7c15>>32%10 == 0 }
}

func TestBakesFindLastingHarm(t *testing.T) {
	for name, c := range map[string]struct {
		response response
		matches  func(call) bool
		signal   evidence.Signal
		within   time.Duration
	}{
		"all requests fail":      {response{status: 500}, every, evidence.ServerErrors, 30 * time.Second},
		"a tenth fail":           {response{status: 500}, oneInTen(), evidence.ServerErrors, time.Minute},
		"every checkout fails":   {response{status: 500}, checkout, evidence.ServerErrors, 5 * time.Minute},
		"pages are missing":      {response{status: 404}, notTheFront, evidence.ClientErrors, 30 * time.Second},
		"responses take seconds": {response{200, 4 * time.Second}, every, evidence.Latency, 30 * time.Second},
	} {
		var times []time.Duration
		for seed := range uint64(max(*simulatedBakes/50, 2)) {
			w := newWorld(t, seed, 1+int(seed%3), movedOrigin()).publish()
			if f, _ := w.watch(time.Duration(seed%2) * 3 * time.Minute); f != nil {
				t.Fatalf("%s: early rollback: %s", name, f.Message)
			}
			w.origin = failing(c.response, c.matches)
			f, after := w.watch(c.within)
			if times = append(times, after); f == nil || f.Signal != c.signal || after < evidence.Persistence-evidence.SlotTime {
				t.Errorf("%s, run %d: found %+v after %s", name, seed, f, after)
			}
		}
		slices.Sort(times)
		t.Logf("%s: found after %s (median), %s (longest) in %d runs", name, times[len(times)/2], times[len(times)-1], len(times))
	}
}

// inTrialAndBake runs a test in both phases.
func inTrialAndBake(t *testing.T, name string, nodes int, next func() *zone.Zone, test func(*testing.T, *world)) {
	for phase, bake := range map[string]bool{"trial": false, "bake": true} {
		t.Run(name+"/"+phase, func(t *testing.T) {
			w := newWorld(t, 1, nodes, next())
			w.criteria.Bake, w.criteria.Final = bake, !bake
			test(t, w)
		})
	}
}

func (w *world) wantNoHarm(t *testing.T) {
	t.Helper()
	if f, after := w.watch(40 * time.Second); f != nil {
		t.Errorf("harm after %s: %s", after, f.Message)
	}
}

func (w *world) wantHarm(t *testing.T, signal evidence.Signal) *evidence.ImpactEffect {
	t.Helper()
	f, _ := w.watch(4 * time.Minute)
	if f == nil || f.Signal != signal || f.Effect == nil || !evidence.Accepts([]string{f.Effect.Accept}, f.Effect) {
		t.Fatalf("got %+v, want an effect of %s", f, signal)
	}
	return f.Effect
}

func limitingLogins() *zone.Zone {
	return withRule(originAt("127.0.0.2:80"), "ratelimit", "/login", zone.ActionRateLimit, zone.Parameters{Limit: 5, Period: zone.Duration(time.Minute)})
}

func blockingSearch() *zone.Zone { return blocking(originAt("127.0.0.2:80"), "/search") }

// The client first succeeds, reaches every node, and provokes failures that the old origin lacks. Two
// other clients fail in the same way once each.
func TestOneClientCausesNoHarm(t *testing.T) {
	attacker := address(1 << 22)
	newTLS := func() *zone.Zone {
		z := movedOrigin()
		z.Settings.TLSMinVersion = "1.3"
		return z
	}
	for name, c := range map[string]struct {
		next         func() *zone.Zone
		method, path string
		response     response
	}{
		"5xx":        {movedOrigin, "GET", "/api/items", response{status: 500}},
		"5xx, POST":  {movedOrigin, "POST", "/checkout", response{status: 500}},
		"4xx":        {movedOrigin, "GET", "/about", response{status: 400}},
		"redirects":  {movedOrigin, "GET", "/about", response{status: 302}},
		"abandoned":  {movedOrigin, "GET", "/about", response{status: traffic.StatusAbandoned}},
		"latency":    {movedOrigin, "GET", "/about", response{200, 30 * time.Second}},
		"handshakes": {newTLS, "", "fails", response{}},
		"rate limit": {limitingLogins, "POST", "/login", response{}},
		"block":      {func() *zone.Zone { return blocking(movedOrigin(), "/old") }, "GET", "/old", response{}},
	} {
		inTrialAndBake(t, name, 4, c.next, func(t *testing.T, w *world) {
			others := []netip.Addr{address(1<<22 + 1), address(1<<22 + 2)}
			w.visitors = 2
			w.also = func() []call {
				if c.method == "" {
					return []call{{client: w.visit().client}}
				}
				return []call{{attacker, c.method, c.path}}[:w.random.IntN(10)/9]
			}
			w.publish()
			hit := func(c call) bool { return c.client.Compare(attacker) >= 0 }
			w.origin, w.limited = failing(c.response, hit), hit
			w.also = func() []call {
				calls := slices.Repeat([]call{{attacker, c.method, c.path}}, 2)
				if len(others) > 0 && w.chance(5*time.Second) {
					calls, others = append(calls, call{others[0], c.method, c.path}), others[1:]
				}
				return calls
			}
			w.wantNoHarm(t)
		})
	}
}

func TestFloodThatMakesTheOriginLimitTheNode(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		inTrialAndBake(t, strconv.Itoa(status), 2, movedOrigin, func(t *testing.T, w *world) {
			w.publish().also = func() []call { return slices.Repeat([]call{{address(1 << 22), "GET", "/"}}, 8) }
			w.watch(2 * time.Second)
			admitted := oneInTen()
			w.origin = failing(response{status: status}, func(c call) bool { return !c.client.IsValid() || !admitted(c) })
			w.wantNoHarm(t)
		})
	}
}

func TestClientsThatFailAnywayAreNoEvidence(t *testing.T) {
	wrongPassword := func(c call, _ bool) response {
		if c.path == "/login" && c.client.Compare(address(1<<20)) >= 0 {
			return response{status: http.StatusUnauthorized}
		}
		return response{}
	}
	inTrialAndBake(t, "scanners", 2, movedOrigin, func(t *testing.T, w *world) {
		w.publish().also = func() []call { return []call{{w.stranger(), "GET", missingPages[w.random.IntN(len(missingPages))]}} }
		w.origin = failing(response{status: 500}, func(c call) bool { return c.path == "/.env" })
		w.wantNoHarm(t)
	})
	inTrialAndBake(t, "logins", 2, movedOrigin, func(t *testing.T, w *world) {
		w.publish().also = func() []call { return []call{{w.stranger(), "POST", "/login"}} }
		w.origin = wrongPassword
		w.wantNoHarm(t)
	})
	for name, origin := range map[string]func(call, bool) response{"limited logins": wrongPassword, "limited logins that return 200": nil} {
		inTrialAndBake(t, name, 1, limitingLogins, func(t *testing.T, w *world) {
			attempts := map[netip.Addr]int{}
			w.publish().also = func() []call {
				return slices.Repeat([]call{{address(1<<20 + w.random.IntN(100)), "POST", "/login"}}, 3)
			}
			w.origin, w.limited = origin, func(c call) bool { attempts[c.client]++; return attempts[c.client] > 5 }
			w.wantNoHarm(t)
		})
	}
}

func TestRateLimitThatTurnsAwayVisitors(t *testing.T) {
	everything := func() *zone.Zone {
		z := limitingLogins()
		z.Rulesets["ratelimit"][0].Expression = "true"
		return z
	}
	inTrialAndBake(t, "quota", 2, everything, func(t *testing.T, w *world) {
		w.publish().limited = every
		w.wantHarm(t, evidence.RateLimited)
	})
}

func TestUnchangedHandlingIsNotBlamed(t *testing.T) {
	for name, next := range map[string]func() *zone.Zone{
		"response header": func() *zone.Zone {
			return withRule(originAt("127.0.0.2:80"), zone.PhaseTransformResponse, "/", zone.ActionSetHeader, zone.Parameters{Name: "X-Frame-Options", Value: "DENY"})
		},
		"log rule": func() *zone.Zone {
			return withRule(originAt("127.0.0.2:80"), zone.PhaseCustom, "/", zone.ActionLog, zone.Parameters{})
		},
		"unmatched rule": func() *zone.Zone { return blocking(originAt("127.0.0.2:80"), "/unused") },
	} {
		inTrialAndBake(t, name, 1, next, func(t *testing.T, w *world) {
			w.publish().origin = failing(response{status: 503}, every)
			w.wantNoHarm(t)
		})
	}
}

func TestFailuresThatTheOldOriginShares(t *testing.T) {
	inTrialAndBake(t, "long outage", 2, movedOrigin, func(t *testing.T, w *world) {
		w.criteria.Final = false
		w.publish().origin = func(call, bool) response { return response{status: 503} }
		w.wantNoHarm(t)
		w.origin = nil
		w.wantNoHarm(t)
		w.origin = failing(response{status: 500}, notTheFront)
		w.wantHarm(t, evidence.ServerErrors)
	})
	inTrialAndBake(t, "old origin is switched off", 1, movedOrigin, func(t *testing.T, w *world) {
		w.criteria.Final = false
		w.publish().origin = func(c call, changed bool) response {
			if !changed || c.method == http.MethodPost {
				return response{status: http.StatusBadGateway}
			}
			return response{}
		}
		for range 4 {
			w.wantNoHarm(t)
		}
	})
}

func TestTrialOfAQuietSite(t *testing.T) {
	w := newWorld(t, 1, 1, movedOrigin())
	w.visitors, w.criteria.Bake, w.criteria.Final = 0, false, true
	w.publish().origin = failing(response{status: 500}, notTheFront)
	w.serve(call{address(1), "GET", "/about"})
	w.wantNoHarm(t)
	w.origin = failing(response{status: 503}, every)
	if f, after := w.watch(15 * time.Second); f == nil || f.Signal != evidence.ProbeFailed {
		t.Errorf("found %+v after %s, want a failed probe", f, after)
	}
}

func TestFindingsCanBeAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		next            func() *zone.Zone
		signal          evidence.Signal
		example         string
		intended, other func(call, bool) response
		otherSignal     evidence.Signal
	}{
		"slower origin": {
			movedOrigin, evidence.Latency, "", failing(response{200, 150 * time.Millisecond}, every),
			failing(response{200, 2 * time.Second}, every), evidence.Latency,
		},
		"closed checkout": {
			movedOrigin, evidence.ServerErrors, "POST /checkout", failing(response{status: 501}, checkout),
			failing(response{status: 501}, func(c call) bool { return checkout(c) || c.path == "/about" }), evidence.ServerErrors,
		},
		"removed pages": {
			movedOrigin, evidence.ClientErrors, "GET /products", failing(response{status: 410}, func(c call) bool { return strings.HasPrefix(c.path, "/products") }),
			failing(response{status: 410}, func(c call) bool { return strings.HasPrefix(c.path, "/products") || c.path == "/about" }), evidence.ClientErrors,
		},
		"new block": {next: blockingSearch, signal: evidence.Blocked, example: "GET /search"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 2, c.next())
			w.publish().origin = c.intended
			e := w.wantHarm(t, c.signal)
			if c.example != "" && e.Example != c.example || e.Clients < 3 || e.Share == 0 {
				t.Errorf("got %+v", e)
			}
			w = newWorld(t, 2, 3, c.next())
			w.criteria.Consents = map[string]evidence.Consent{e.Zone: {Accepted: []string{e.Accept}}}
			w.publish().origin = c.intended
			if f, _ := w.watch(4 * time.Minute); f != nil {
				t.Fatalf("accepted %+v, but found %+v", e, f.Effect)
			}
			if w.origin = c.other; c.other != nil {
				w.wantHarm(t, c.otherSignal)
			}
		})
	}
}

func TestPredictedBlocks(t *testing.T) {
	predict := func(w *world, harmful bool, share float64) *world {
		w.criteria.Consents = map[string]evidence.Consent{"zone-001.example": {
			Predicted: []evidence.ImpactEffect{{Name: firstHost, Cause: "custom rule 1", Harmful: harmful, Share: share}},
		}}
		return w
	}
	inTrialAndBake(t, "accepted", 2, blockingSearch, func(t *testing.T, w *world) { predict(w, true, 0.09).publish().wantNoHarm(t) })
	inTrialAndBake(t, "much larger", 2, blockingSearch, func(t *testing.T, w *world) {
		predict(w, true, 0.005).publish().wantHarm(t, evidence.Blocked)
	})
	inTrialAndBake(t, "harmless, but hits visitors", 1, blockingSearch, func(t *testing.T, w *world) {
		w.visitors = 50
		predict(w, false, 0.005).publish().wantHarm(t, evidence.Blocked)
	})
	inTrialAndBake(t, "scanners that got a page", 2, func() *zone.Zone { return blocking(movedOrigin(), "/.env") }, func(t *testing.T, w *world) {
		w.origin = func(call, bool) response { return usualResponse }
		w.also = func() []call { return []call{{w.stranger(), "GET", "/.env"}} }
		predict(w, false, 0.01).publish().wantNoHarm(t)
	})
}
