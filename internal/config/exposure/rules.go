package exposure

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// refusing selects, by their action, the rules that turn requests away.
type refusing func(zone.Action) bool

func (refuses refusing) rule(r zone.Rule) bool { return refuses(r.Action) }

// lifted describes the first edit that may let a request pass which the rules refused, or returns "".
func (refuses refusing) lifted(was, now *zone.Zone) string {
	expressions := refuses.expressions(was)
	if expressions == "" {
		return ""
	}
	for _, phase := range slices.Sorted(maps.Keys(was.Rulesets)) {
		if !refuses.onlyTightens(refuses.guards(was, phase), refuses.guards(now, phase)) {
			return "it lifts or changes a rule of the phase " + string(phase) + " that refuses requests"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(was.Lists)) {
		if strings.Contains(expressions, name) && !slices.Equal(was.Lists[name].Items, now.Lists[name].Items) {
			return "it changes the list " + name + ", which decides who is refused"
		}
	}
	if gains(was.Settings.TrustedProxies, now.Settings.TrustedProxies) || gains(was.Settings.ClientIPHeaders, now.Settings.ClientIPHeaders) {
		return "it lets more proxies or headers state the client's address"
	}
	if !reflect.DeepEqual(transformsReadBy(was, expressions), transformsReadBy(now, expressions)) {
		return "it changes a rewrite or a request header that decides who is refused"
	}
	return ""
}

// guards returns the rules of a phase that refuse or exempt, after the rules of other phases that
// skip it.
func (refuses refusing) guards(z *zone.Zone, phase zone.Phase) (all []zone.Rule) {
	for _, other := range slices.Sorted(maps.Keys(z.Rulesets)) {
		for _, r := range z.Rulesets[other] {
			if other != phase && slices.Contains(r.Parameters.Phases, phase) {
				all = append(all, r)
			}
		}
	}
	for _, r := range z.Rulesets[phase] {
		if refuses(r.Action) || Exempts(r.Action) {
			all = append(all, r)
		}
	}
	return all
}

// expressions joins the conditions that decide who is refused. It returns "" if no rule refuses.
func (refuses refusing) expressions(z *zone.Zone) string {
	var all strings.Builder
	for phase, rules := range z.Rulesets {
		if !slices.ContainsFunc(rules, refuses.rule) {
			continue
		}
		for _, r := range refuses.guards(z, phase) {
			all.WriteString(r.Expression + "\n")
		}
	}
	return all.String()
}

// onlyTightens reports whether the guards now are those in was, with more refusals or fewer
// exemptions.
func (refuses refusing) onlyTightens(was, now []zone.Rule) bool {
	for slices.ContainsFunc(was, refuses.rule) {
		switch {
		case len(now) > 0 && reflect.DeepEqual(was[0], now[0]):
			was, now = was[1:], now[1:]
		case Exempts(was[0].Action):
			was = was[1:]
		case len(now) > 0 && refuses(now[0].Action):
			now = now[1:]
		default:
			return false
		}
	}
	return true
}

// transformsReadBy returns the rules that edit a part of the request which the expressions may read.
func transformsReadBy(z *zone.Zone, expressions string) (all []zone.Rule) {
	expressions = strings.ToLower(expressions)
	reads := func(text string) bool { return strings.Contains(expressions, strings.ToLower(text)) }
	for _, r := range z.Rulesets[zone.PhaseTransformRequest] {
		editsURL := r.Action == zone.ActionRewrite && slices.ContainsFunc([]string{"http.path", "http.query", "http.uri"}, reads)
		editsHeader := r.Parameters.Name != "" && reads(r.Parameters.Name)
		if editsURL || editsHeader {
			all = append(all, r)
		}
	}
	return all
}

func gains(was, now []string) bool {
	return slices.ContainsFunc(now, func(s string) bool { return !slices.Contains(was, s) })
}
