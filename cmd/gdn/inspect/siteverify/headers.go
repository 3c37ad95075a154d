package siteverify

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/restrictive"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

const (
	allowOrigin     = "Access-Control-Allow-Origin"
	strictTransport = "Strict-Transport-Security"
)

// unrelated lists the headers that describe the server or the transfer, that matter only in a preflight,
// or that are compared as part of the content, the redirect or the caching.
var unrelated = strings.Fields(`Accept-Ranges Access-Control-Allow-Headers Access-Control-Allow-Methods Access-Control-Max-Age
	Age Alt-Svc Cache-Control Cache-Status Content-Length Content-Type Date Etag Expires Last-Modified Location Pragma Server Vary Via
	X-Accel-Buffering X-Cache X-Cache-Status X-Proxy-Cache`)

// hardening lists the headers that do no harm on further pages. In nginx, a location with its own
// add_header loses those of its server, but a prefix keeps those of its site.
var hardening = strings.Fields(`Content-Security-Policy Permissions-Policy Referrer-Policy Strict-Transport-Security
	X-Content-Type-Options X-Download-Options X-Frame-Options X-Permitted-Cross-Domain-Policies X-Xss-Protection`)

// ofEveryResponse lists the headers that matter on redirects and errors too.
var ofEveryResponse = []string{"Retry-After", "Set-Cookie", strictTransport, "Www-Authenticate"}

// judgeHeaders compares the headers of responses that otherwise agree.
func (p *pair) judgeHeaders() []finding {
	old, now := p.last()
	names := maps.Clone(old.header)
	maps.Copy(names, now.header)
	found := p.judgeCaching()
	for _, name := range slices.Sorted(maps.Keys(names)) {
		matters := isSuccess(old.status) || slices.Contains(ofEveryResponse, name)
		if !matters || slices.Contains(unrelated, name) || fieldname.HopByHop(name) || fieldname.Node(name) {
			continue
		}
		if f, differs := p.judgeHeader(name); differs {
			found = append(found, f)
		}
	}
	return found
}

func (p *pair) judgeHeader(name string) (f finding, differs bool) {
	old, now := p.last()
	was, is := valuesOf(old.header, name), valuesOf(now.header, name)
	agrees := func(r *response) bool { return slices.Equal(valuesOf(r.header, name), is) }
	varies := slices.ContainsFunc(p.old, func(r *response) bool { return !slices.Equal(valuesOf(r.header, name), was) })
	// A value that the node repeats is not a request ID or a time, whatever the old server's is.
	nodeVaries := slices.ContainsFunc(p.now, func(r *response) bool { return !agrees(r) })
	bothVary := varies && nodeVaries && was != nil && is != nil
	if bothVary || slices.ContainsFunc(p.old, agrees) {
		return f, false
	}
	f = finding{code: Header, header: name, old: p.show(old, name), now: p.show(now, name)}
	switch {
	case name == strictTransport && is == nil && !p.overTLS:
		return expected(Header, "browsers ignore "+name+" over HTTP; verify over HTTPS to compare it"), true
	case is == nil:
		f.message = name + " is lost"
	case was == nil && p.isHarmlessAddition(name):
		return expected(Header, name+" is added"), true
	case was == nil:
		f.message = name + " is added"
	case name != "Set-Cookie" && len(old.header[name]) > 1 && slices.Equal(valuesOf(lastOnly(old.header, name), name), is):
		return expected(Header, name+" replaces the origin's value, instead of being sent beside it"), true
	case varies && !strings.ContainsAny(strings.Join(is, ""), "${"):
		return f, false // a coarse time, which happens to be equal in all of the node's responses
	default:
		f.message = name + " has another value"
	}
	return f, true
}

func lastOnly(h http.Header, name string) http.Header {
	return http.Header{name: h[name][len(h[name])-1:]}
}

func (p *pair) isHarmlessAddition(name string) bool {
	_, now := p.last()
	h := restrictive.Find(name)
	breaksPage := h != nil && h.Tightens(nil, now.header[name]) && now.shape().Type == "text/html"
	reachesOtherHosts := name == strictTransport && slices.Contains(valuesOf(now.header, name), "includesubdomains")
	return slices.Contains(hardening, name) && !breaksPage && !reachesOtherHosts
}

// valuesOf returns what a header means to a client, or nil if it is absent. Order, spacing and case are lost.
func valuesOf(h http.Header, name string) (values []string) {
	for _, line := range h[name] {
		switch name {
		case "Set-Cookie":
			values = append(values, cookieScope(line))
		case "Www-Authenticate": // nodes choose their own realm
			scheme, _, _ := strings.Cut(line, " ")
			values = append(values, strings.ToLower(scheme))
		default:
			for item := range strings.SplitSeq(strings.ReplaceAll(line, ";", ","), ",") {
				values = append(values, strings.Join(strings.Fields(strings.ToLower(item)), " "))
			}
		}
	}
	slices.Sort(values)
	values = slices.Compact(values)
	if len(values) > 1 && values[0] == "" { // from a final separator
		return values[1:]
	}
	return values
}

// cookieScope returns a cookie without its value and lifetime.
func cookieScope(line string) string {
	c, err := http.ParseSetCookie(line)
	if err != nil {
		name, _, _ := strings.Cut(line, "=")
		return name
	}
	scope := http.Cookie{Name: c.Name, Path: c.Path, Domain: c.Domain, Secure: c.Secure, HttpOnly: c.HttpOnly, SameSite: c.SameSite}
	return scope.String()
}

// show returns a header's value for a report, unless that may be a secret.
func (p *pair) show(r *response, name string) string {
	isCredential := credential.Header(name) && !strings.HasPrefix(name, "Access-Control-")
	switch {
	case r.header[name] == nil:
		return "none"
	case name == "Set-Cookie", name == "Www-Authenticate":
		return printable(strings.Join(valuesOf(r.header, name), ", "))
	case p.private || isCredential:
		return "(hidden)"
	}
	return printable(strings.Join(r.header[name], ", "))
}
