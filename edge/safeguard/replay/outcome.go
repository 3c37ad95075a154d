package replay

import (
	"cmp"
	"crypto/tls"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/edge/web"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/guards"
)

// outcome is the result of evaluating one request with one view. It is also the decision.Observer
// of that evaluation.
type outcome struct {
	decision.Decision
	zone     *edge.Zone       // nil if the view has none for the host
	request  decision.Request // as forwarded
	response http.Header      // as the client receives it, if served is set
	matched  []*rules.Rule
	served   bool       // the request reaches a function or an origin
	limits   []limitKey // the rate limit counters that the request uses
	took     time.Duration

	computedBy  *rules.Rule   // the last rule that computed the path
	location    string        // the redirect's target as configured; empty if it is computed
	headerRules []*rules.Rule // the rules that set or removed a request header
}

// Matched records a matching rule. A computed path may contain private parts of the request, so
// reports name the rule instead.
func (o *outcome) Matched(rule *rules.Rule) {
	o.matched = append(o.matched, rule)
	if rule.Parameters.PathExpression != "" {
		o.computedBy = rule
	}
	if rule.Action == zone.ActionRedirect {
		o.location = rule.Parameters.Location
	}
	if rule.Parameters.Name != "" && !o.served { // response rules run once served is set
		o.headerRules = append(o.headerRules, rule)
	}
}

// headerChange describes a rule that makes the forwarded headers differ from those of before. It
// returns "" if no rule does.
func (o *outcome) headerChange(before *outcome) string {
	if !o.served || !before.served {
		return ""
	}
	differs := func(rule *rules.Rule) bool {
		name := rule.Parameters.Name
		return !slices.Equal(before.request.Header.Values(name), o.request.Header.Values(name))
	}
	if i := slices.IndexFunc(o.headerRules, differs); i >= 0 {
		return "request header changed by " + decision.RuleName(o.headerRules[i])
	}
	if i := slices.IndexFunc(before.headerRules, differs); i >= 0 {
		return "request header no longer changed by " + decision.RuleName(before.headerRules[i])
	}
	return ""
}

// RateLimit admits the request. Limits are evaluated afterwards, over all samples.
func (o *outcome) RateLimit(rule *rules.Rule) time.Duration {
	for _, key := range rule.Keys(&o.request.Request) {
		o.limits = append(o.limits, limitKey{rule, key})
	}
	return 0
}

// receive prepares r for the rules of v, as the proxy does.
func receive(v *edge.View, r *traffic.Request) *outcome {
	o := &outcome{zone: v.Host(r.Host)}
	in := &o.request
	in.Host, in.Method, in.ContentLength = r.Host, r.Method, r.ContentLength
	_ = in.SetTarget(cmp.Or(r.RawHost, r.Host), r.Target()) // only valid targets are sampled
	in.Header, in.DryRun, in.Scheme, in.Version = r.Header.Clone(), true, "http", strconv.Itoa(max(r.ProtoMajor, 2))
	if r.ProtoMajor == 1 {
		in.Version = "1." + strconv.Itoa(min(r.ProtoMinor, 1))
	}
	if r.TLSVersion != 0 {
		in.Scheme, in.SNI, in.TLSVersion = "https", r.SNI, strings.TrimPrefix(tls.VersionName(r.TLSVersion), "TLS ")
	}
	if z := o.zone; z != nil {
		received := http.Request{Method: r.Method, ProtoMajor: r.ProtoMajor, ProtoMinor: r.ProtoMinor, Header: in.Header}
		// The settings have compiled, so Receive cannot fail.
		in.Client, in.Scheme, _ = web.Receive(&received, &z.Config.Settings, r.Peer, in.Scheme)
		in.Zone = z.Config.Name.String()
	}
	return o
}

// evaluate is like respond for a request whose response is unknown.
func evaluate(v *edge.View, r *traffic.Request) *outcome { return respond(v, r, nil) }

// respond evaluates r with v. backend holds the headers of the backend's response.
func respond(v *edge.View, r *traffic.Request, backend http.Header) *outcome {
	o, response := receive(v, r), http.Header{}
	maps.Copy(response, backend) // rules replace values and never modify them
	z, in, began := o.zone, &o.request, time.Now()
	decision.Decide(&o.Decision, z, in, o)
	if o.Outcome == decision.Forward && o.HasBackend(z, r.Host) {
		requestRules, responseRules := o.HeaderRules()
		for _, rule := range requestRules {
			o.Matched(rule)
		}
		o.served, o.matched = true, append(o.matched, responseRules...)
		if decision.MayNeedAuth(&o.Decision) {
			o.Authenticated(in, nil)
		}
		o.TransformResponse(z, in, response, o)
		if o.response = response; r.TLSVersion != 0 && z.TLS.HSTS != "" {
			decision.SetHSTS(response, z.TLS.HSTS)
		}
	}
	o.took = time.Since(began)
	return o
}

func (o *outcome) redirects() bool { return o.Outcome == decision.Redirect }

// preservesMethod reports whether a client repeats its method and body at a redirect's target.
func (o *outcome) preservesMethod() bool {
	return o.Status == http.StatusTemporaryRedirect || o.Status == http.StatusPermanentRedirect
}

func (o *outcome) unserved() bool {
	return o.Outcome == decision.UnknownHost || o.Outcome == decision.Forward && !o.served
}

// same reports whether o and p look the same to the client and the origin. It ignores rule numbers.
func (o *outcome) same(p *outcome) bool {
	if o.served && p.served {
		return o.Pool == p.Pool && o.Function == p.Function && o.SameFiles(&p.Decision) && o.fixedBody() == p.fixedBody() &&
			decision.SamePHP(&o.Decision, &p.Decision) &&
			o.request.Target == p.request.Target && o.request.Authority == p.request.Authority &&
			o.AddedAuth(&p.Decision) == nil && p.AddedAuth(&o.Decision) == nil
	}
	return o.unserved() && p.unserved() || o.served == p.served && o.Outcome == p.Outcome && o.Status == p.Status && o.Location == p.Location
}

// movesFiles reports whether a request for a file goes to another directory.
func movesFiles(before, after *outcome) bool {
	return before.Files != nil && after.Files != nil && before.Files.Directory != after.Files.Directory
}

// fixedBody identifies the site's fixed response, and is empty if a backend responds.
func (o *outcome) fixedBody() string {
	if o.Fixed == nil {
		return ""
	}
	return digest(o.Fixed.Parameters)
}

// describe summarises the outcome for a report, without quoting the request r.
func (o *outcome) describe(r *traffic.Request) string {
	switch {
	case o.unserved():
		return "no site at this host"
	case o.redirects():
		return "redirected by " + o.Cause()
	case !o.served:
		return guards.BlockedBy(o.Cause())
	case len(o.Auth) > 0:
		return "authentication required by " + decision.RuleName(o.Auth[0])
	case o.Fixed != nil:
		return "answered by " + decision.RuleName(o.Fixed)
	case o.Function != "":
		return "handled by function " + o.Function
	case o.Files != nil:
		return "served from " + shorten(o.Files.Directory)
	case decision.PHP(&o.Decision) != nil:
		return "served by PHP from " + shorten(decision.PHP(&o.Decision).Root)
	case o.Pool != "":
		return "routed to pool " + o.Pool
	case o.computedBy != nil:
		return "rewritten by " + decision.RuleName(o.computedBy)
	case o.request.Path != r.Path:
		return "rewritten to " + shorten(o.request.Path)
	case o.request.Query != r.Query:
		return "forwarded with a rewritten query"
	case o.request.Target != r.Target() || o.request.Authority != cmp.Or(r.RawHost, r.Host):
		return "forwarded with a normalized URL"
	}
	return "forwarded"
}

// describeAfter is like describe, but names the difference if one rule responds differently.
func (o *outcome) describeAfter(before *outcome, r *traffic.Request) string {
	text := o.describe(r)
	switch {
	case o.served || o.same(before) || text != before.describe(r):
		return text
	case o.Location != before.Location:
		return "redirected to another URL"
	}
	return text + " with status " + strconv.Itoa(o.Status)
}

// maxPath limits the length of a path in a report.
const maxPath = 100

// shorten removes path parameters such as ";jsessionid", and truncates the rest to maxPath bytes.
func shorten(path string) string {
	path, _, _ = strings.Cut(path, ";")
	if len(path) > maxPath {
		path = path[:maxPath] + "…"
	}
	return strings.ToValidUTF8(path, "")
}

// maxRedirects is the number of redirects after which browsers give up.
const maxRedirects = 20

const redirectLoop = "redirect loop"

// follow follows the node's own redirects in v as a client would. problem is the reason why the
// client gets no page, or "". last is the request that reaches a function or an origin of this
// fleet, or nil.
func follow(v *edge.View, r traffic.Request, o *outcome) (problem string, last *traffic.Request) {
	for hops := 0; o.redirects(); hops++ {
		next, scheme, ok := resolve(r, o.request.Scheme, o.Location)
		if !ok {
			return "", nil
		}
		if next.Host != r.Host {
			if problem, here := locate(v, next.Host); !here {
				return problem, nil
			}
		}
		if !o.preservesMethod() && r.Method != http.MethodHead {
			next.Method, next.ContentLength = http.MethodGet, 0
		}
		if !setScheme(v, &next, scheme) {
			return noCertificate, nil
		}
		unchanged := scheme == o.request.Scheme && next.RawHost == cmp.Or(r.RawHost, r.Host) && next.Target() == r.Target() && next.Method == r.Method
		if unchanged || hops == maxRedirects {
			return redirectLoop, nil
		}
		r, o = next, evaluate(v, &next)
	}
	if !o.served {
		return "redirect to a blocked URL", nil
	}
	return "", &r
}

// resolve returns r with the URL that location refers to, and that URL's scheme. ok is false unless
// it is an HTTP URL with a default port.
func resolve(r traffic.Request, scheme, location string) (next traffic.Request, nextScheme string, ok bool) {
	to, err := (&url.URL{Scheme: scheme, Host: r.Host, Path: r.Path, RawQuery: r.Query}).Parse(location)
	if err != nil || to.Scheme != "http" && to.Scheme != "https" {
		return r, "", false
	}
	if port := to.Port(); port != "" && port != "80" && port != "443" {
		return r, "", false
	}
	host, hostErr := zone.NormalizeHost(to.Host)
	target, err := requesttarget.Parse(to.RequestURI())
	if hostErr != nil || err != nil {
		return r, "", false
	}
	r.Host, r.RawHost, r.RawTarget, r.Path, r.Query = host, to.Host, target.Forwarded, target.Path, target.Query
	return r, to.Scheme, true
}

// locate reports whether this fleet serves host. problem is set if host is in a hosted zone but
// has no address.
func locate(v *edge.View, host string) (problem string, here bool) {
	z := v.Host(host)
	switch {
	case z == nil:
		return "", false
	case new(decision.Decision).HasBackend(z, host):
		return "", true
	}
	switch wire, ok := rrset.AppendWire(nil, host); {
	case !ok:
	case z.Records.Match(wire[:len(wire)-len(z.Apex())]).Kind == rrset.NXDomain:
		return "redirect to a name that does not exist", false
	case new(dns.Comparer).Addressless(v, wire):
		return "redirect to a name without an address", false
	}
	return "", false
}

// setScheme makes r use scheme. It returns false if the client could not connect.
func setScheme(v *edge.View, r *traffic.Request, scheme string) bool {
	certificate, z := v.Certificate(r.Host)
	switch {
	case z.TrustedProxies != nil && z.TrustedProxies.Contains(r.Peer) && r.Header["X-Forwarded-Proto"] != nil:
		// The proxy in front terminates TLS.
		r.Header = r.Header.Clone()
		r.Header.Set("X-Forwarded-Proto", scheme)
	case scheme == "http":
		r.SNI, r.TLSVersion = "", 0
	default:
		r.SNI, r.TLSVersion = r.Host, cmp.Or(r.TLSVersion, tls.VersionTLS13)
		return certificate != nil || z.TLS.Pending(r.Host)
	}
	return true
}
