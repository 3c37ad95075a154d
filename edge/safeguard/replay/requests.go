package replay

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// Thresholds for an increase in the mean evaluation time. An increase is reported if it reaches
// both noticeable values, and is harmful if it reaches both harmful values.
const (
	noticeableRatio, noticeableCost = 2, 50 * time.Microsecond
	harmfulRatio, harmfulCost       = 4, time.Millisecond
)

// minRedirected is the number of samples needed to conclude that most requests are redirected.
const minRedirected = 10

// hostRun holds the results that depend on all requests of a host.
type hostRun struct {
	samples               uint64
	volume, succeeded     float64
	costBefore, costAfter float64 // nanoseconds, weighted by volume
	clients               map[netip.Addr]bool
	audience              Tally
	// costliest is the example whose cost grows most, by growth.
	costliest string
	growth    time.Duration
	// moved holds the successful requests that are now redirected to another page.
	moved []sampleEffect
}

// replayed is a sampled request with a template for the effects that it may cause. The template is
// marked harmful if the request succeeded before the change.
type replayed struct {
	*traffic.Sample
	effect  sampleEffect
	limited bool
}

// nextRequest replays one request. It returns false if none was left.
func (z *zoneRun) nextRequest() bool {
	if len(z.requests) == 0 {
		return false
	}
	s := &z.requests[0]
	z.requests = z.requests[1:]
	v := newExchange(z.Before, s)
	r := &v.request
	if !z.owns(z.After.Host(r.Host)) {
		return true
	}
	// Learned entries are too coarse to stand in for a bake, so they do not count as coverage.
	if s.Learned == nil {
		z.coverage.Samples++
	}
	z.requestsDone++
	z.out.Requests++
	if z.inherited {
		z.replayHost(v)
		return true
	}
	before, after := respond(z.Before, r, v.response.Header), respond(z.After, r, v.response.Header)
	f := z.count(v, before)
	f.visit, f.Example = v, Example(r)
	if cannotJudge(s.Learned, before, after) {
		z.checkExposure(f, before, after)
		return true
	}
	if s.Learned == nil || (f.Harmful && !after.served) {
		z.edits.count(v, before, after)
	} else {
		z.edits.countLearned(v, before, after)
	}
	z.measure(f, before, after)
	z.countBlocked(&f, before)
	if f.Before != rateLimited && !s.Exemplar && (after.served || after.redirects()) {
		z.addLimits(&replayed{Sample: s, effect: f}, before, after)
	}
	if problem := z.handshakeProblem(r); problem != "" {
		if z.add(f.failedHandshake(problem)); after.served {
			return true
		}
	}
	z.compareOutcomes(z.pastUpgrade(f, before, after))
	return true
}

// pastUpgrade skips an unchanged always_https redirect that leads to a block. The request then
// shares the effect of those that arrive over HTTPS. Otherwise it returns its arguments.
func (z *zoneRun) pastUpgrade(f sampleEffect, before, after *outcome) (sampleEffect, *outcome, *outcome) {
	if !before.redirects() || before.Rule != nil || !before.same(after) {
		return f, before, after
	}
	upgraded := *f.visit
	if r := &upgraded.request; setScheme(z.After, r, "https") {
		if now := evaluate(z.After, r); now.Outcome == decision.Block {
			f.visit = &upgraded
			return f, evaluate(z.Before, r), now
		}
	}
	return f, before, after
}

// count adds a request to its host's totals. It returns a template for the effects on the request,
// which is marked harmful if the request succeeded before the change.
func (z *zoneRun) count(v *exchange, before *outcome) sampleEffect {
	f := sampleEffect{client: v.client, ImpactEffect: evidence.ImpactEffect{
		Kind: evidence.KindRequest, Zone: z.change.Name(), Name: z.change.Label(z.Before, v.request.Host), Samples: 1, Volume: v.Volume,
	}}
	f.Before, f.Harmful = z.pastResult(v.Sample, &v.request, before)
	if before.redirects() && before.Rule == nil && traffic.ProbePath(v.request.Path) && !v.inSession() {
		f.Harmful = false // always_https redirects scanners too; a real client's next request has its own sample
	}
	if v.Learned != nil {
		f.client = netip.Addr{} // its address is made up
	}
	h := z.host(f.Name)
	h.audience.Add(v.Sample, &v.request, v.response.Header, v.client)
	h.samples++
	h.volume += v.Volume
	if h.clients[v.client] = true; f.Harmful {
		h.succeeded += v.Volume
	}
	return f
}

// measure adds the evaluation times of a request to its host's totals.
func (z *zoneRun) measure(f sampleEffect, before, after *outcome) {
	// A garbage collection or scheduler pause would inflate the measured time. If the new view
	// seems slower, measure up to twice more and use the fastest result.
	for i := 0; i < 2 && after.took-before.took > noticeableCost; i++ {
		after.took = min(after.took, evaluate(z.After, &f.visit.request).took)
	}
	h := z.host(f.Name)
	h.costBefore += f.Volume * float64(before.took)
	h.costAfter += f.Volume * float64(after.took)
	if growth := after.took - before.took; growth > h.growth {
		h.costliest, h.growth = f.Example, growth
	}
}

func (f sampleEffect) failedHandshake(problem string) sampleEffect {
	f.Kind, f.After, f.Cause, f.source = evidence.KindCertificate, problem, evidence.CauseTLS, problem
	return f
}

// compareOutcomes records each harm to one request. If there is none, it records the first difference.
// Each response header that changes is an effect of its own.
func (z *zoneRun) compareOutcomes(template sampleEffect, before, after *outcome) {
	f, r, earlier := template, &template.visit.request, len(z.effects)
	differs, moved := z.compare(&f.ImpactEffect, z.change, r, before, after, func(target *traffic.Request) bool {
		return z.knownMissing(target) && z.knownFound(r, before)
	})
	admitted := f.Harmful && z.knowsPassword(f.visit, before, after)
	if admitted {
		f.Harmful, f.After, z.coverage.NeedsTrial = false, f.After+", which these clients already send", true
	}
	if moved || differs && f.Harmful {
		z.blame(&f, before, after)
	}
	var displaced string
	if moved {
		displaced = z.displacement(f.visit, after)
	}
	switch {
	case displaced != "":
		e := f.harm(evidence.KindRequest, displaced+" from "+f.Cause, displaced, f.source)
		e.Cause, e.refusal = f.Cause, false
		z.add(e)
		return
	case moved:
		f.refusal = false // one effect for the host, because only its size makes it harmful
		z.host(f.Name).moved = append(z.host(f.Name).moved, f)
		return
	case differs && f.Harmful:
		z.add(f)
	}
	exposed := z.checkExposure(template, before, after)
	var headers []string
	if before.served && after.served {
		lacksPassword := differs && f.Harmful && after.AddedAuth(&before.Decision).Action == sites.ActionBasicAuth
		movesPassword := admitted && !decision.SameBackend(before.forwarding(), after.forwarding())
		if template.Harmful && !lacksPassword && !movesPassword {
			z.checkForwarded(template, before, after)
			z.checkTimeouts(template, before, after)
		}
		headers = z.checkHeaders(template, before, after)
		if text := z.checkCache(template, before, after); !differs && text != "" {
			f.After, differs = text, true
		}
	}
	if differs && !exposed && len(z.effects) == earlier {
		z.add(f)
	}
	for _, text := range headers {
		e := template
		e.Before, e.After, e.Harmful = "forwarded", text, false // one effect, whatever the status
		z.add(e)
	}
}

// replayHost checks only that the host of a successful request is still served. The sample may
// belong to another workspace, so the new zone's rules, origins and owner must not see the rest.
func (z *zoneRun) replayHost(v *exchange) {
	r := &v.request
	f := z.count(v, evaluate(z.Before, r))
	bare := traffic.Request{
		Method: http.MethodGet, Host: r.Host, Path: "/", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, SNI: r.SNI, TLSVersion: r.TLSVersion,
	}
	switch problem, after := z.handshakeProblem(&bare), evaluate(z.After, &bare); {
	case !f.Harmful:
	case problem != "":
		z.add(f.failedHandshake(problem))
	case after.unserved():
		f.After, f.Cause = after.describe(&bare), z.change.LossCause(z.Before, r.Host)
		f.source = f.After
		z.add(f)
	}
}

func (z *zoneRun) host(name string) *hostRun {
	return memo(&z.hosts, name, func() *hostRun { return &hostRun{clients: map[netip.Addr]bool{}} })
}

const rateLimited = "rate limited"

// pastResult describes what the live view does with a request, and whether that is a success.
func (z *zoneRun) pastResult(s *traffic.Sample, r *traffic.Request, before *outcome) (text string, succeeded bool) {
	status := s.Status
	switch {
	case before.redirects():
		problem, last := follow(z.Before, *r, before)
		return before.describe(r), problem == "" && (last == nil || !Missing(z.lowestStatus(last)))
	case !before.served:
		return before.describe(r), false
	case s.Learned != nil && status >= http.StatusBadRequest:
	case s.Local && len(before.limits) > 0:
		return rateLimited, false
	case s.Local || status == 0: // the request is still open, or an earlier configuration decided it
		if status = z.lowestStatus(r); status == 0 {
			return "forwarded", true
		}
	}
	return strconv.Itoa(status), status < http.StatusBadRequest
}

// compare fills in e with the effect of the change on r. On entry, e.Harmful must report whether
// the request succeeded before. moved is true if a successful request is now redirected to another
// page, which is not necessarily harmful. missing reports whether a redirect's target is known not
// to exist, unlike the page that r reached before.
func (c *Comparison) compare(e *evidence.ImpactEffect, change traffic.Change, r *traffic.Request, before, after *outcome,
	missing func(*traffic.Request) bool,
) (differs, moved bool) {
	e.After, e.Cause = after.describeAfter(before, r), after.Cause()
	switch added := after.AddedAuth(&before.Decision); {
	case after.served && added != nil: // replay cannot predict the service's decision
		e.Cause = decision.RuleName(added)
	case after.served:
		e.Cause, e.Harmful = "", false
		if movesFiles(before, after) {
			e.Before = before.describe(r) // the sample's status may be that of an even earlier release
		}
	case after.unserved():
		e.Cause = change.LossCause(c.Before, r.Host)
	case after.redirects():
		problem, last := follow(c.After, *r, after)
		samePage := last != nil && last.Path == r.Path
		if last != nil && !before.same(after) && missing(last) {
			problem = "redirect to a missing page"
		}
		if problem == "" && last != nil && last.TLSVersion != 0 && r.TLSVersion == 0 && !before.same(after) && !c.speaksHTTPS(c.After, last.Host) {
			problem = noCertificate
		}
		if problem == "" && before.served && r.Method == http.MethodPost && !after.preservesMethod() {
			problem = "redirect that turns a POST into a GET"
		}
		if problem == "" {
			moved, e.Harmful = e.Harmful && before.served && !samePage, false
			break
		}
		if e.After = problem + " from " + e.Cause; problem == redirectLoop {
			e.Kind = evidence.KindRedirectLoop
		}
		differs = e.Harmful // even an unchanged redirect fails if its target has changed
	}
	if differs || !before.same(after) {
		return true, moved
	}
	if text := cmp.Or(c.connectionChange(r.Host, before, after), after.headerChange(before)); text != "" {
		e.After, differs = text, true
	}
	return differs, moved
}

// Decides reports whether, after the change, the response to r comes from the node itself or depends
// on new authentication.
func (c *Comparison) Decides(r *traffic.Request) bool {
	before, after := evaluate(c.Before, r), evaluate(c.After, r)
	return !after.served || after.AddedAuth(&before.Decision) != nil
}

// handshakeProblem returns why the request's TLS handshake would no longer succeed, or "".
func (z *zoneRun) handshakeProblem(r *traffic.Request) string {
	if r.TLSVersion == 0 {
		return ""
	}
	was, now := z.Before.Host(r.Host), z.change.After
	if was != nil && now != nil && was.TLS.MinVersion <= r.TLSVersion && r.TLSVersion < now.TLS.MinVersion {
		return tls.VersionName(r.TLSVersion) + " is refused"
	}
	return z.certificateProblem(r.Host)
}

// reportHosts reports redirects and growth in cost.
func (z *zoneRun) reportHosts() {
	for name, h := range z.hosts {
		z.out.Hosts[name], z.coverage.Details.Audiences[name] = h.volume, h.audience.Audience
		var moved float64
		for _, e := range h.moved {
			moved += e.Volume
		}
		most := moved > h.succeeded*evidence.RedirectMargin
		for _, e := range h.moved {
			if e.Harmful = most && len(h.moved) >= minRedirected; most && !e.Harmful {
				e.Cause = "" // too few samples; leave it to the trial
			}
			z.add(e)
		}
		before, after := max(time.Duration(h.costBefore/h.volume), time.Microsecond), time.Duration(h.costAfter/h.volume)
		if after < noticeableRatio*before || after-before < noticeableCost {
			continue
		}
		e := evidence.ImpactEffect{
			ID:   evidence.EffectID(evidence.KindCost, z.change.Name(), name, newRules(z.change, func(*zone.Rule) bool { return true })),
			Kind: evidence.KindCost, Zone: z.change.Name(), Name: name, Samples: h.samples, Volume: h.volume,
			Clients: uint64(len(h.clients)), Example: h.costliest,
			Before: before.Round(time.Microsecond).String(),
			After:  fmt.Sprintf("%s (%d times the cost)", after.Round(time.Microsecond), after/before),
		}
		if after >= harmfulRatio*before && after-before >= harmfulCost {
			e.Harmful, e.Cause = true, evidence.CauseCost
		}
		z.out.Effects = append(z.out.Effects, e)
	}
}
