package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/pair"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// The hash of a plan covers the Text of its marked lines. Scripts, reviews and queued applies hold such
// hashes across an upgrade, so that text keeps its released words and order. For example, it stays
// "health check changed", while people read "health check interval 10s → 7s" in the line's Summary.

// hashedOrder lists the fields of pools, load balancers and functions in their order within a line.
var hashedOrder = []string{
	"policy", "health", "slow_start", "max_requests", "timeouts", "outlier_detection", "tls",
	"pools", "fallback", "dns_only", "dns_ttl", "sticky",
	"module", "memory", "output", "timeout", "environment", "secrets",
}

func hashedTexts(phrases []zonediff.Phrase) (texts []string) {
	inOrder := func(a, b zonediff.Phrase) int {
		return slices.Index(hashedOrder, a.Path[0]) - slices.Index(hashedOrder, b.Path[0])
	}
	for _, p := range slices.SortedStableFunc(slices.Values(phrases), inOrder) {
		if words := hashedWords(p); words != "" {
			texts = append(texts, words)
		}
	}
	return slices.Compact(texts)
}

func hashedWords(p zonediff.Phrase) string {
	before, after := zonediff.Both[zone.LoadBalancer](p.Edit)
	switch field, isNested := p.Path[0], len(p.Path) > 1; {
	case field == "health" && isNested:
		return "health check changed"
	case field == "sticky" && isNested:
		return "sticky sessions changed"
	case field == "environment", field == "secrets":
		return field + " changed"
	case field == "dns_ttl" && (!before.DNSOnly || !after.DNSOnly):
		return ""
	case p.Scope == settings.FixedResponse:
		const defaultStatus = 200
		return fmt.Sprintf("fixed response changed (status %d)", cmp.Or(after.Responses[p.Place].Status, defaultStatus))
	}
	return p.Words
}

// hashedPool is like hashedTexts, but lists origins by their names, even those that a site has numbered.
func hashedPool(edits zonediff.Edits) (texts []string) {
	others := slices.DeleteFunc(slices.Clone(edits), func(e zonediff.Edit) bool { return e.Path[0] == "origins" })
	if len(others) < len(edits) {
		before, after := zonediff.Both[zone.Pool](edits[0])
		pair.Maps(originsByName(before), originsByName(after), strings.Compare, func(_ string, was, now *zone.Origin) {
			texts = append(texts, hashedOrigin(edits[0].Object, was, now)...)
		})
	}
	return append(texts, hashedTexts(others.Phrases())...)
}

func originsByName(p zone.Pool) map[string]zone.Origin {
	origins := make(map[string]zone.Origin, len(p.Origins))
	for _, o := range p.Origins {
		origins[o.Name] = o
	}
	return origins
}

func hashedOrigin(pool zonediff.Object, was, now *zone.Origin) (texts []string) {
	if was == nil {
		return []string{"+ origin " + now.Name + " at " + now.Address}
	}
	if now == nil {
		return []string{"- origin " + was.Name + " at " + was.Address}
	}
	alone := func(o *zone.Origin) zone.Pool { return zone.Pool{Origins: []zone.Origin{*o}} }
	for _, p := range zonediff.BetweenValues(pool, alone(was), alone(now)).Phrases() {
		if p.Path[len(p.Path)-1] == "address" {
			p.Words = "address " + was.Address + " → " + now.Address
		}
		texts = append(texts, "origin "+now.Name+" "+p.Words)
	}
	return texts
}
