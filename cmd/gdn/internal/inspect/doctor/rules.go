package doctor

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/zone"
)

// otherPath is a path that no rule is likely to name. If a rule matches both the site's first page
// and this path, the check assumes that it matches every path.
const otherPath = "/gdn-doctor/page"

// simulate runs the saved rules for a visitor without cookies or a known address.
func (z *zoneRun) simulate(ctx context.Context, u *url.URL) (*client.RuleTestResult, error) {
	z.simulating.Lock()
	defer z.simulating.Unlock()
	return z.API.TestRules(ctx, z.zone.String(), client.RuleTestRequest{URL: u.String(), Headers: map[string]string{"User-Agent": userAgent}})
}

// decidingRule returns the rule that blocked or redirected a request, or nil.
func decidingRule(r *client.RuleTestResult) *client.RuleOutcome {
	for _, o := range slices.Backward(r.Rules) {
		if r.Status != 0 && o.State == "matched" && (o.Action == zone.ActionBlock || o.Action == zone.ActionRedirect) {
			return &o
		}
	}
	return nil
}

// checkRules looks for a redirect loop, and for a rule that keeps every visitor from the site.
func (h *host) checkRules(ctx context.Context, v visit) Step {
	if v.loop != nil {
		return h.explainLoop(ctx, v.loop)
	}
	// Judge the last request to this host, which may follow a redirect to HTTPS or to a start page.
	last := hop{url: v.start}
	for _, hop := range v.hops {
		if hop.url.Host == v.start.Host {
			last = hop
		}
	}
	result, err := h.simulate(ctx, last.url)
	if err != nil {
		return unchecked(err)
	}
	rule := decidingRule(result)
	if rule == nil {
		return OK.saying("no saved rule blocks or redirects GET %s", show(last.url))
	}
	other, err := h.simulate(ctx, last.url.ResolveReference(&url.URL{Path: otherPath}))
	if err != nil {
		return unchecked(err)
	}
	same := decidingRule(other)
	everyPath := same != nil && same.Phase == rule.Phase && same.Rule == rule.Rule
	var s Step
	switch {
	case rule.Action == zone.ActionRedirect && (!everyPath || len(v.hops) > 0 && v.hops[len(v.hops)-1].location == nil):
		return OK.saying("rule %d of %s redirects %s to %s", rule.Rule, rule.Phase, show(last.url), result.Location)
	case rule.Action == zone.ActionRedirect:
		s = Warning.saying("rule %d of %s redirects every visitor to %s", rule.Rule, rule.Phase, result.Location)
	case !everyPath:
		s = Warning.saying("rule %d of %s blocks %s with status %d", rule.Rule, rule.Phase, show(last.url), result.Status)
	case last.status != 0 && last.status != result.Status:
		s = Warning.saying("saved rule %d of %s blocks an unknown visitor, but did not block this check", rule.Rule, rule.Phase)
	default:
		s = Failed.saying("rule %d of %s blocks every plain visitor with status %d", rule.Rule, rule.Phase, result.Status)
	}
	return h.removeRule(s, result, rule)
}

func (h *host) removeRule(s Step, result *client.RuleTestResult, rule *client.RuleOutcome) Step {
	if !slices.ContainsFunc(result.Rules, func(o client.RuleOutcome) bool { return o.Phase == rule.Phase && o.Rule != rule.Rule }) {
		return h.publish(s.fix("unless that is intended, narrow the rule's expression, or remove the rule").run("gdn rules rm %s %s", h.zone, rule.Phase))
	}
	return h.publish(s.fix("unless that is intended, narrow or remove rule %d", rule.Rule).
		run("gdn rules show %s %s > rules.yaml", h.zone, rule.Phase).run("${EDITOR:-vi} rules.yaml").run("gdn rules set %s %s rules.yaml", h.zone, rule.Phase))
}

// explainLoop finds out whether a rule, the origin or the site's options keep a loop going.
func (h *host) explainLoop(ctx context.Context, loop []hop) Step {
	var urls []string
	for _, hop := range loop {
		urls = append(urls, show(hop.url))
	}
	path := list(append(urls, show(loop[len(loop)-1].location)), " → ")
	var fromOrigin *hop
	for _, hop := range loop {
		result, err := h.simulate(ctx, hop.url)
		if err != nil {
			return Failed.saying("redirect loop: %s", path).fix("find the redirect's source").run("gdn rules test %s %s", h.zone, quote(hop.url))
		}
		if rule := decidingRule(result); rule != nil {
			return h.removeRule(Failed.saying("rule %d of %s causes a redirect loop: %s", rule.Rule, rule.Phase, path), result, rule)
		}
		if result.Status == 0 || result.Status == http.StatusUnauthorized {
			fromOrigin = &hop
		}
	}
	switch {
	case fromOrigin == nil:
		return Failed.saying("the sites' options cause a redirect loop: %s", path).fix("review their redirects").run("gdn site show %s", quote(h.owner))
	case fromOrigin.url.Scheme == "https" && fromOrigin.location.String() == fromOrigin.url.String():
		s := Failed.saying("redirect loop: the origin redirects %s to itself, as one does that requires HTTPS but is reached over HTTP", show(fromOrigin.url))
		if h.site == nil {
			return h.publish(s.fix("make the origin trust X-Forwarded-Proto, or connect to it over HTTPS").run("gdn settings set %s origin_https=true", h.zone))
		}
		return s.fix("make the origin trust X-Forwarded-Proto, or give its https URL with gdn site set %s --origin", quote(h.owner))
	}
	return Failed.saying("redirect loop: %s", path).fix("remove the origin's redirect from %s to %s", show(fromOrigin.url), show(fromOrigin.location))
}
