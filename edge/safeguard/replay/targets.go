package replay

import (
	"cmp"
	"net/http"
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// Arrival is a request as it reaches a backend, after the node's own redirects.
type Arrival struct {
	decision.Forwarding
	// Last is the last request that the client sends.
	Last *traffic.Request
	// Location is the target of the first redirect as configured, or "" if it is computed.
	Location string
	// Rules lists the rules that match the first and the last request.
	Rules []*rules.Rule
}

// Arrive returns nil unless r reaches a backend of its own zone.
func Arrive(v *edge.View, r *traffic.Request) *Arrival {
	z, o := v.Host(r.Host), evaluate(v, r)
	a := &Arrival{Location: o.location, Rules: o.matched}
	if _, a.Last = follow(v, *r, o); a.Last == nil || v.Host(a.Last.Host) != z {
		return nil
	}
	if o.redirects() {
		o = evaluate(v, a.Last)
		a.Rules = append(a.Rules, o.matched...)
	}
	a.Forwarding = decision.Forwarding{Zone: z, Decision: &o.Decision, Request: &o.request}
	return a
}

// PrimaryOrigins returns the origins that serve f while they are healthy. The other pools of a load
// balancer often serve something else on purpose, such as an apology.
func PrimaryOrigins(f decision.Forwarding) []*pool.Origin {
	pools, _ := f.Decision.Pools(f.Zone, f.Request.Host)
	for _, name := range pools {
		if origins := f.Zone.Pools.Pool(name); len(origins) > 0 && f.Decision.ReachesOrigin() {
			return origins
		}
	}
	return nil
}

// ContactsServer reports whether serving r, without following a redirect, needs an origin, a function
// or an authentication service.
func ContactsServer(v *edge.View, r *traffic.Request) bool {
	o := evaluate(v, r)
	asksService := slices.ContainsFunc(o.Auth, func(rule *rules.Rule) bool { return rule.Action == zone.ActionForwardAuth })
	needsPassword := len(o.Auth) > 0 && !asksService
	return o.served && !needsPassword && (asksService || o.ReachesOrigin() || o.Function != "")
}

// RefusesStrangers reports whether a rule or a password keeps r from its backend.
func RefusesStrangers(v *edge.View, r *traffic.Request) bool { return evaluate(v, r).guard() != nil }

// Redirected returns the request with which a client follows a redirect of r to location. ok is
// false unless v serves it.
func Redirected(v *edge.View, r traffic.Request, location string) (next traffic.Request, ok bool) {
	next, scheme, ok := resolve(r, evaluate(v, &r).request.Scheme, location)
	if _, here := locate(v, next.Host); !ok || !here {
		return r, false
	}
	ok = setScheme(v, &next, scheme)
	return next, ok
}

// Pages tells which pages the samples show to exist.
type Pages struct{ run zoneRun }

// NewPages returns the Pages for a change.
func NewPages(c *Comparison, recorder *traffic.Recorder) *Pages {
	return &Pages{zoneRun{Comparison: c, pages: &pageStatuses{recorder, map[*edge.Zone]map[page]int{}}}}
}

// Found reports whether r ends at a page before the change.
func (p *Pages) Found(r *traffic.Request) bool { return p.run.knownFound(r, evaluate(p.run.Before, r)) }

// Missing reports whether replay knows that r has no page after the change.
func (p *Pages) Missing(r *traffic.Request) bool { return p.run.knownMissing(r) }

// Missing reports whether status means that a page does not exist.
func Missing(status int) bool { return status == http.StatusNotFound || status == http.StatusGone }

type page struct{ method, host, path, query string }

func pageOf(r *traffic.Request) page { return page{r.Method, r.Host, r.Path, r.Query} }

// knownFound reports whether a sample shows that r ends at a page before the change. A redirect alone
// does not show that: requests for missing pages are redirected too.
func (z *zoneRun) knownFound(r *traffic.Request, before *outcome) bool {
	_, last := follow(z.Before, *r, before)
	if last == nil {
		return false
	}
	status := z.pages.of(z.Before.Host(last.Host))[pageOf(last)]
	return status/100 == 2 || status == http.StatusNotModified
}

// knownMissing reports whether the origin found no page for any sample of r, and would receive the
// same request after the change.
func (z *zoneRun) knownMissing(r *traffic.Request) bool {
	was, now := z.Before.Host(r.Host), z.After.Host(r.Host)
	if was == nil || !Missing(z.pages.of(was)[pageOf(r)]) {
		return false
	}
	before, after := evaluate(z.Before, r), evaluate(z.After, r)
	return before.same(after) && after.headerChange(before) == "" && z.sameBackends(traffic.Change{Before: was, After: now}, r.Host)
}

// sameBackends reports whether c leaves the zone's backends and the origin of host unchanged.
func (z *zoneRun) sameBackends(c traffic.Change, host string) bool {
	edited := memo(&z.editedBackends, [2]*edge.Zone{c.Before, c.After}, func() bool {
		return c.Edits().Affect(settings.Backend) || !reflect.DeepEqual(c.Before.Config.Functions, c.After.Config.Functions)
	})
	was, _ := c.Before.ProxiedOrigin(host)
	now, _ := c.After.ProxiedOrigin(host)
	return !edited && reflect.DeepEqual(was, now)
}

// pageStatuses caches the lowest status that origins returned for each sampled page of a zone.
type pageStatuses struct {
	recorder *traffic.Recorder
	zones    map[*edge.Zone]map[page]int
}

func (p *pageStatuses) of(z *edge.Zone) map[page]int {
	if p.zones[z] == nil {
		statuses := map[page]int{}
		samples, _ := p.recorder.Samples(z)
		for _, s := range slices.Backward(samples) {
			key := pageOf(new(s.Request()))
			outdated := s.Exemplar && statuses[key] != 0 // the page may have been deleted since
			if !s.Local && s.Status != 0 && !outdated {
				statuses[key] = min(s.Status, cmp.Or(statuses[key], s.Status))
			}
		}
		p.zones[z] = statuses
	}
	return p.zones[z]
}
