package doctor

import (
	"context"
	"net/url"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// otherPath is a path that no rule is likely to name. If a rule matches both the site's first page
// and this path, the check assumes that it matches every path.
const otherPath = "/gdn-doctor/page"

// simulate runs the saved rules for a visitor without cookies or a known address.
func (z *zoneRun) simulate(ctx context.Context, u *url.URL) (*client.RuleTestResult, error) {
	z.simulating.Lock()
	defer z.simulating.Unlock()
	if known := z.simulated[u.String()]; known != nil {
		return known, nil
	}
	result, err := z.API.TestRules(ctx, z.zone.String(), client.RuleTestRequest{URL: u.String(), Headers: map[string]string{"User-Agent": userAgent}})
	if err == nil {
		z.simulated[u.String()] = result
	}
	return result, err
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
	result, err := h.route(ctx, last.url)
	if err != nil {
		return unchecked(err)
	}
	rule := decidingRule(result)
	if rule == nil {
		return OK.saying("no saved rule blocks or redirects GET %s", show(last.url))
	}
	other, err := h.route(ctx, last.url.ResolveReference(&url.URL{Path: otherPath}))
	if err != nil {
		return unchecked(err)
	}
	same := decidingRule(other)
	everyPath := same != nil && same.Phase == rule.Phase && same.Rule == rule.Rule
	var s Step
	switch {
	case rule.Action == zone.ActionRedirect && (!everyPath || (len(v.hops) > 0 && h.serves(ctx, v.last().url.Hostname()))):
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
	s = s.by(remedy.EditRules)
	if !slices.ContainsFunc(result.Rules, func(o client.RuleOutcome) bool { return o.Phase == rule.Phase && o.Rule != rule.Rule }) {
		return h.publish(s.fix("unless that is intended, narrow the rule's expression, or remove the rule").run("gdn rules rm %s %s", h.zone, rule.Phase))
	}
	return h.publish(s.fix("unless that is intended, narrow or remove rule %d", rule.Rule).
		run("gdn rules show %s %s > rules.yaml", h.zone, rule.Phase).run("${EDITOR:-vi} rules.yaml").run("gdn rules set %s %s rules.yaml", h.zone, rule.Phase))
}
