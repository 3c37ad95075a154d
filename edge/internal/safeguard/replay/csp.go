package replay

import (
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/needs"
)

const contentPolicy = "Content-Security-Policy"

// policy is a Content Security Policy, with the sources of each directive.
type policy map[string][]string

func policies(h http.Header) (all []policy) {
	for _, text := range tokens(h, contentPolicy) {
		p := policy{}
		for directive := range strings.SplitSeq(text, ";") {
			if fields := strings.Fields(directive); len(fields) > 0 && p[fields[0]] == nil {
				p[fields[0]] = fields[1:]
			}
		}
		all = append(all, p)
	}
	return all
}

// restriction is something that a policy can block.
type restriction struct {
	what, preposition string
	kind              needs.Kind // 0 if every page is affected
	directives        []string   // the first that a policy has applies
	everything        []string   // the sources that are equivalent to no directive
}

var restrictions = []restriction{
	{"scripts", "from", needs.Script, []string{"script-src-elem", "script-src", "default-src"}, []string{"*", "'unsafe-inline'"}},
	{"inline event handlers", "", needs.Handler, []string{"script-src-attr", "script-src", "default-src"}, []string{"'unsafe-inline'"}},
	{"use of eval", "", needs.Eval, []string{"script-src", "default-src"}, []string{"'unsafe-eval'"}},
	{"scripts and forms with a sandbox", "", 0, []string{"sandbox"}, []string{"allow-scripts", "allow-same-origin", "allow-forms"}},
	{"styles", "from", needs.Style, []string{"style-src-elem", "style-src", "default-src"}, []string{"*", "'unsafe-inline'"}},
	{"style attributes", "", needs.StyleAttribute, []string{"style-src-attr", "style-src", "default-src"}, []string{"'unsafe-inline'"}},
	{"connections", "to", needs.Connection, []string{"connect-src", "default-src"}, []string{"*"}},
	{"forms", "that submit to", needs.Form, []string{"form-action"}, []string{"*"}},
	{"frames", "from", needs.Frame, []string{"frame-src", "child-src", "default-src"}, []string{"*"}},
}

// describe says what happens to a source that the page needs.
func (r *restriction) describe(source string) string {
	switch {
	case source == needs.Any:
		return "may block the page's " + r.what
	case isSignature(source):
		return "blocks the page's inline " + r.what
	case source == needs.Self:
		source = "its own host"
	}
	return "blocks the page's " + r.what + " " + r.preposition + " " + shorten(source)
}

// allowed returns the sources that p allows, among those that matter to r.
func (r *restriction) allowed(p policy) []string {
	i := slices.IndexFunc(r.directives, func(name string) bool { return p[name] != nil })
	if i < 0 {
		return r.everything
	}
	sources := p[r.directives[i]]
	// A nonce or hash disables 'unsafe-inline', and 'strict-dynamic' disables the hosts too.
	dynamic := strings.HasPrefix(r.directives[0], "script-src") && slices.Contains(sources, "'strict-dynamic'")
	signed := dynamic || slices.ContainsFunc(sources, isSignature)
	loads := r.everything[0] == "*"
	return slices.DeleteFunc(slices.Clone(sources), func(s string) bool {
		if s == "'unsafe-inline'" && signed {
			return true
		}
		return !slices.Contains(r.everything, s) && !(loads && (isLocation(s) || isSignature(s) || s == "'strict-dynamic'")) || dynamic && isLocation(s)
	})
}

func isSignature(source string) bool {
	return strings.HasPrefix(source, "'nonce-") || strings.HasPrefix(source, "'sha")
}

func isLocation(source string) bool { return source == "'self'" || source[0] != '\'' }

// covers reports whether a source list allows everything that source does.
func covers(list []string, source string) bool {
	scheme, host, hasScheme := strings.Cut(source, "://")
	if !hasScheme {
		scheme, host = "https", source
	}
	host, _, _ = strings.Cut(host, "/")
	network := isLocation(source) && !slices.Contains([]string{"data:", "blob:"}, source)
	return slices.ContainsFunc(list, func(s string) bool {
		pattern := strings.TrimSuffix(strings.TrimPrefix(s, scheme+"://"), "/")
		switch {
		case s == source, s == "'unsafe-inline'" && isSignature(source):
			return true
		case !network:
			return false
		}
		return s == "*" || source != "*" && s == scheme+":" || pattern == host || strings.HasPrefix(pattern, "*.") && strings.HasSuffix(host, pattern[1:])
	})
}

// blockedContent lists what a policy blocks that the old ones allowed, unless the page is known not
// to need it. Each entry is an effect of its own, so consent to one does not cover another.
func blockedContent(c *headerChange) (problems []string) {
	if !isHTML(c.now) {
		return nil
	}
	was := append(policies(c.was), policy{})
	for _, now := range policies(c.now) {
		for _, r := range restrictions {
			allowed := r.allowed(now)
			if slices.ContainsFunc(was, func(old policy) bool {
				return !slices.ContainsFunc(r.allowed(old), func(source string) bool { return !covers(allowed, source) })
			}) {
				continue
			}
			sources, unscanned := c.needed(r.kind)
			for _, what := range unscanned {
				problems = append(problems, "may affect "+what+", which was not scanned")
			}
			for _, source := range sources {
				if !c.permits(allowed, source) {
					problems = append(problems, r.describe(source))
				}
			}
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

func breaksFraming(c *headerChange, _ string) string {
	framed := slices.Contains([]string{"iframe", "frame", "embed", "object"}, c.request.Header.Get("Sec-Fetch-Dest"))
	return when(framed && c.frameable(c.was) && !c.frameable(c.now), "page can no longer be shown in its frame")
}

// frameable reports whether the page that sent the request may frame a response with headers h.
func (c *headerChange) frameable(h http.Header) bool {
	own, parent := c.request.Header.Get("Sec-Fetch-Site") == "same-origin", c.referrer()
	stated := false
	for _, p := range policies(h) {
		sources := p["frame-ancestors"]
		if sources == nil {
			continue
		}
		stated = true
		switch {
		case own && (slices.Contains(sources, "'self'") || covers(sources, c.scheme+"://"+c.request.Host)):
		case parent.Host != "" && covers(sources, parent.Scheme+"://"+parent.Host):
		case !own && parent.Host == "" && slices.ContainsFunc(sources, func(s string) bool { return s[0] != '\'' }): // it may be listed
		default:
			return false
		}
	}
	option := strings.ToLower(h.Get("X-Frame-Options"))
	return stated || option != "deny" && (option != "sameorigin" || own)
}
