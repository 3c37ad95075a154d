package web

import (
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/cookie"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/internal/credential"
	"github.com/guardyn-edge/guardyn/internal/fieldname"
	"github.com/guardyn-edge/guardyn/zone"
)

// phase holds the handlers for one rule phase. If both are nil, the phase's rules are not run.
type phase struct {
	name zone.Phase
	// request runs before the origin is contacted and reports whether it sent a response.
	request func(x *exchange, name zone.Phase) bool
	always  bool // run even if the rules are absent or skipped
	// response modifies the response headers.
	response func(x *exchange, name zone.Phase, h http.Header)
}

// phaseTable returns the handlers for each phase in execution order. It alone defines which phases
// the node implements.
func phaseTable(order []zone.Phase) []phase {
	table := make([]phase, len(order))
	for i, name := range order {
		p := phase{name: name}
		switch name {
		case zone.PhaseRedirect:
			p.request = (*exchange).redirect
		case zone.PhaseTransformRequest:
			p.request = (*exchange).transformRequest
		case zone.PhaseCustom:
			p.request = (*exchange).custom
		case zone.PhaseOrigin:
			p.request = (*exchange).route
		case zone.PhaseTransformResponse:
			p.response = (*exchange).transformResponse
		case zone.PhaseRatelimit:
			p.request = (*exchange).ratelimit
		case zone.PhaseCache:
			p.request, p.always = (*exchange).cachePhase, true
		case zone.PhaseFunction:
			p.request = (*exchange).chooseFunction
		}
		table[i] = p
	}
	return table
}

// common records a rule match and performs the log, allow and skip actions. It reports whether the
// phase should stop.
func (x *exchange) common(rule *rules.Rule) (stop bool) {
	x.server.counters.ruleMatches.Add(1)
	if x.trace != nil {
		x.trace.matched(rule)
	}
	switch rule.Action {
	case zone.ActionLog:
		x.note(rule)
	case zone.ActionAllow:
		return true
	case zone.ActionSkip:
		if len(rule.Parameters.Phases) == 0 {
			return true
		}
		if x.skipped == nil {
			x.skipped = make(map[zone.Phase]bool)
		}
		for _, p := range rule.Parameters.Phases {
			x.skipped[p] = true
		}
		return x.skipped[rule.Phase]
	}
	return false
}

func (x *exchange) redirect(name zone.Phase) bool {
	for rule := range x.zone.Rules.Matching(name, &x.rule) {
		if x.common(rule) {
			return false
		}
		if rule.Action != zone.ActionRedirect {
			continue
		}
		x.note(rule)
		p := rule.Parameters
		status := p.Status
		if status == 0 {
			status = http.StatusFound
		}
		x.redirected(status, Location(p, x.rule.Query))
		return true
	}
	return false
}

// Location returns a redirect rule's destination for a request with the given query.
func Location(p zone.Parameters, query string) string {
	if p.PreserveQuery && query != "" {
		return withQuery(p.Location, query)
	}
	return p.Location
}

// withQuery appends a query to a URL, before its fragment.
func withQuery(location, query string) string {
	base, fragment, found := strings.Cut(location, "#")
	sep := "?"
	if strings.Contains(base, "?") {
		sep = "&"
	}
	if base += sep + query; found {
		base += "#" + fragment
	}
	return base
}

func (x *exchange) transformRequest(name zone.Phase) bool {
	for rule := range x.zone.Rules.Matching(name, &x.rule) {
		if x.common(rule) {
			break
		}
		switch rule.Action {
		case zone.ActionRewrite:
			x.rewrite(rule)
		case zone.ActionSetHeader, zone.ActionRemoveHeader:
			if p := &rule.Parameters; ChangeRequest(x.r.Header, rule.Action, p) {
				x.cache.sent = sentWith(x.cache.sent, rule.Action, p)
				if name := http.CanonicalHeaderKey(p.Name); credential.Header(name) {
					x.cache.ruleCredentials = append(x.cache.ruleCredentials, name)
				}
			}
		}
	}
	return false
}

// ChangeRequest applies a set_header or remove_header action to request headers. It returns false
// if rules may not modify that header.
func ChangeRequest(h http.Header, action zone.Action, p *zone.Parameters) bool {
	name := http.CanonicalHeaderKey(p.Name)
	if !fieldname.SettableInRequest(name) {
		return false
	}
	delete(h, name)
	if action == zone.ActionSetHeader {
		h[name] = []string{p.Value}
		if name == "Cookie" {
			h[name] = cookie.Normalize(h[name])
		}
	}
	return true
}

// rewrite applies a rewrite rule. If the result is invalid, it counts a rule error and leaves the
// request unchanged.
func (x *exchange) rewrite(rule *rules.Rule) {
	path, query, err := Rewritten(rule.Parameters, x.rule.Path, x.rule.Query)
	if err != nil {
		rule.Failed(&x.rule)
		return
	}
	x.rule.Rewrite(path, query)
}

// Rewritten returns the normalised path and query produced by a rewrite rule.
func Rewritten(p zone.Parameters, path, query string) (newPath, newQuery string, err error) {
	if p.Path != "" {
		if path, err = zone.NormalizePath(p.Path); err != nil {
			return "", "", err
		}
	}
	if p.Query != nil {
		if query, err = zone.NormalizeQuery(*p.Query); err != nil {
			return "", "", err
		}
	}
	return path, query, nil
}

func (x *exchange) custom(name zone.Phase) bool {
	for rule := range x.zone.Rules.Matching(name, &x.rule) {
		if x.common(rule) {
			return false
		}
		if rule.Action != zone.ActionBlock {
			continue
		}
		x.note(rule)
		x.refuse(rule, "This request is not allowed.")
		return true
	}
	return false
}

// refuse sends the response of a block or rate_limit rule. If the rule has no body, it uses the
// zone's error page or text.
func (x *exchange) refuse(rule *rules.Rule, text string) {
	p := rule.Parameters.Effective(rule.Action, rule.Phase)
	if p.Body == "" {
		x.fail(p.Status, text)
		return
	}
	x.answer(p.Status, p.ContentType, p.Body)
}

func (x *exchange) route(name zone.Phase) bool {
	for rule := range x.zone.Rules.Matching(name, &x.rule) {
		if x.common(rule) {
			return false
		}
		if rule.Action == zone.ActionRoute {
			x.note(rule)
			x.pool = rule.Parameters.Pool
			return false
		}
	}
	return false
}

func (x *exchange) transformResponse(name zone.Phase, h http.Header) {
	for rule := range x.zone.Rules.Matching(name, &x.rule) {
		if x.common(rule) {
			return
		}
		field := http.CanonicalHeaderKey(rule.Parameters.Name)
		switch rule.Action {
		case zone.ActionSetHeader:
			if fieldname.SettableInAnswer(field) {
				h[field] = []string{rule.Parameters.Value}
			}
		case zone.ActionRemoveHeader:
			if fieldname.SettableInAnswer(field) {
				delete(h, field)
			}
		}
	}
}
