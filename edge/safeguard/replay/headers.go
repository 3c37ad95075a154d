package replay

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/http/cookie"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/restrictive"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

// headerChange holds the response headers that a client receives before and after a change.
type headerChange struct {
	*exchange
	zone     *zoneRun
	scheme   string
	was, now http.Header
}

// headerSemantics describes how clients depend on response headers.
type headerSemantics struct {
	names []string
	// breaks returns how a change of the header harms the client, or "".
	breaks func(c *headerChange, name string) string
	// onFailure is set if the header matters although the request failed.
	onFailure bool
	// ofBackends is set if breaks also applies to the responses of two backends. Those differ in more
	// ways than a rule's edit does, such as in the values of their cookies.
	ofBackends bool
	// harm identifies the row in an effect's ID, if its first name does not.
	harm string
}

// headerTable lists the headers that a client needs in order to use the response itself. Package
// restrictive has those that affect what it does next.
var headerTable = []headerSemantics{
	{names: []string{"Set-Cookie"}, breaks: breaksCookies},
	{names: []string{"Location"}, breaks: breaksLocation},
	{names: []string{"Content-Type"}, breaks: breaksType},
	{names: []string{"Content-Encoding"}, breaks: breaksEncoding},
	{names: []string{"Content-Disposition"}, breaks: breaksDisposition, ofBackends: true},
	{names: []string{"Www-Authenticate"}, breaks: isLost, onFailure: true, ofBackends: true},
	{names: []string{"Content-Range"}, breaks: isReplaced},
	{names: []string{"Grpc-Status"}, breaks: isReplaced},
	{names: []string{"Grpc-Encoding"}, breaks: isReplaced},
	{names: []string{"Sec-Websocket-Accept", "Sec-Websocket-Protocol", "Sec-Websocket-Extensions"}, breaks: isReplaced},
	{names: []string{"Cache-Control", "Cdn-Cache-Control", "Surrogate-Control"}, breaks: breaksPrivacy},
	{names: []string{"Vary"}, breaks: breaksVary},
	{names: corsHeaders, breaks: breaksCORS, ofBackends: true},
	{names: []string{"Cache-Control"}, breaks: outlastsUndo, ofBackends: true, harm: "page lifetime"},
}

// BackendBreaks returns how the headers of a new backend's response to r harm its client, by header.
func BackendBreaks(r *traffic.Request, scheme string, was, now http.Header) map[string]string {
	c, problems := &headerChange{exchange: &exchange{request: *r}, scheme: scheme, was: was, now: now}, map[string]string{}
	for _, s := range headerTable {
		i := slices.IndexFunc(s.names, func(name string) bool { return !slices.Equal(was[name], now[name]) })
		if !s.ofBackends || i < 0 {
			continue
		}
		if problem := s.breaks(c, s.names[i]); problem != "" {
			problems[s.names[i]] = problem
		}
	}
	return problems
}

// checkHeaders compares the response headers after the rules. It returns a description of each
// harmless difference.
func (z *zoneRun) checkHeaders(f sampleEffect, before, after *outcome) (harmless []string) {
	c := &headerChange{f.visit, z, after.request.Scheme, before.response, after.response}
	if maps.EqualFunc(c.was, c.now, slices.Equal) {
		return nil
	}
	differs := func(name string) bool { return !slices.Equal(c.was[name], c.now[name]) }
	reported := map[string]bool{}
	for _, s := range headerTable {
		if !f.Harmful && !s.onFailure {
			continue
		}
		for _, name := range s.names {
			if !differs(name) {
				continue
			}
			if problem := s.breaks(c, name); problem != "" {
				z.add(f.harm(evidence.KindHeader, problem, cmp.Or(s.harm, s.names[0]), z.changedRules(before, after, editsResponse(s.names))))
				reported[name] = true
				break
			}
		}
	}
	for _, h := range restrictive.Headers {
		if differs(h.Name) && h.Tightens(c.was[h.Name], c.now[h.Name]) {
			z.restricted[h.Name], reported[h.Name] = true, true
		}
	}
	for _, rule := range slices.Concat(after.matched, before.matched) {
		name := http.CanonicalHeaderKey(rule.Parameters.Name)
		if rule.Phase != zone.PhaseTransformResponse || !differs(name) || reported[name] {
			continue
		}
		reported[name] = true
		if slices.Contains(after.matched, rule) {
			harmless = append(harmless, "response header "+name+" changed by "+decision.RuleName(rule))
		} else {
			harmless = append(harmless, "response header "+name+" no longer changed by "+decision.RuleName(rule))
		}
	}
	if differs(strictTransport) && !reported[strictTransport] {
		harmless = append(harmless, "response header "+strictTransport+" changed")
	}
	return harmless
}

func editsResponse(names []string) func(*rules.Rule) bool {
	return func(r *rules.Rule) bool {
		return r.Phase == zone.PhaseTransformResponse && slices.Contains(names, http.CanonicalHeaderKey(r.Parameters.Name))
	}
}

func when(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}

func isLost(c *headerChange, name string) string {
	return when(c.now[name] == nil, "response loses its "+name+" header")
}

// isReplaced applies to a header whose value only the backend knows.
func isReplaced(c *headerChange, name string) string {
	if c.was[name] == nil || c.now[name] == nil {
		return when(c.was[name] != nil, isLost(c, name))
	}
	return when(slices.Equal(c.was[name], c.response.Header[name]), "response has its "+name+" header replaced")
}

func breaksCookies(c *headerChange, name string) string {
	if set, _, _ := strings.Cut(c.now.Get(name), "="); credential.Header(set) {
		if _, sent := cookie.Get(c.request.Header["Cookie"], set); sent {
			return "response overwrites the client's " + set + " cookie"
		}
	}
	return when(!c.reads() || !c.static(), isReplaced(c, name))
}

func breaksLocation(c *headerChange, name string) string {
	return when(c.Status/100 == 3 || c.Status == http.StatusCreated, isReplaced(c, name))
}

func (c *headerChange) hasBody() bool {
	return c.response.Status/100 == 2 && c.response.Status != http.StatusNoContent && (c.response.Size > 0 || c.response.Hash == 0)
}

// typeFamily returns the same value for media types that clients handle alike, and "" for those that
// servers send if they do not know the type.
func typeFamily(h http.Header) string {
	media := mediaType(h)
	if media == "text/plain" || media == "application/octet-stream" {
		return ""
	}
	for _, family := range [...]string{"javascript", "json", "svg+xml", "xml", "font", "icon"} {
		if strings.Contains(media, family) {
			return family
		}
	}
	return media
}

func breaksType(c *headerChange, name string) string {
	if was := typeFamily(c.was); !c.hasBody() || was == "" || was == typeFamily(c.now) {
		return ""
	}
	return "response loses its " + name
}

func breaksEncoding(c *headerChange, name string) string {
	// Declaring an encoding corrects the response for a file that is stored compressed.
	stored := c.was[name] == nil && (strings.HasSuffix(c.request.Path, ".gz") || strings.HasSuffix(c.request.Path, ".br"))
	return when(c.hasBody() && !stored && c.now.Get(name) != "identity", "response no longer matches its "+name)
}

func breaksDisposition(c *headerChange, name string) string {
	attached := func(h http.Header) bool { return strings.HasPrefix(strings.ToLower(h.Get(name)), "attachment") }
	if attached(c.was) {
		return isLost(c, name)
	}
	return when(attached(c.now) && isHTML(c.now), "page is downloaded instead of shown")
}

func breaksPrivacy(c *headerChange, name string) string {
	was, now := reuseOf(c.was, name), reuseOf(c.now, name)
	if now <= was || now < reuseFresh || !c.reads() {
		return ""
	}
	setsCookie := c.now["Set-Cookie"] != nil && !c.looksPublic()
	return when(setsCookie || c.zone.history().personal(c.exchange), name+" lets other caches share a personal response")
}

// longPageLifetime is the time, in seconds, for which a browser may keep a page without consent.
const longPageLifetime = 24 * 60 * 60

func outlastsUndo(c *headerChange, name string) string {
	lifetime := func(h http.Header) (seconds int) {
		for _, directive := range tokens(h, name) {
			if directive == "no-cache" || directive == "no-store" {
				return 0
			}
			if value, ok := strings.CutPrefix(directive, "max-age="); ok {
				seconds, _ = strconv.Atoi(strings.Trim(value, `"`)) // an invalid value makes the page stale
			}
		}
		return seconds
	}
	grows := lifetime(c.now) > max(lifetime(c.was), longPageLifetime)
	return when(isHTML(c.now) && grows, "browsers keep the page for over a day, so no later change or undo reaches them")
}

func breaksVary(c *headerChange, name string) string {
	kept := append(tokens(c.now, name), "accept-encoding", "user-agent")
	if !c.zone.history().personal(c.exchange) {
		kept = append(kept, "cookie", "authorization")
	}
	if origin := c.now.Get(allowOrigin); origin == "" || origin == "*" {
		kept = append(kept, "origin")
	}
	lost := slices.ContainsFunc(tokens(c.was, name), func(token string) bool { return !slices.Contains(kept, token) })
	return when(lost && !c.static() && reuseOf(c.now, "Cache-Control") >= reuseFresh, "cacheable response loses part of its Vary header")
}
