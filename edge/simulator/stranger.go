package simulator

import (
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/ruletest"
)

// StrangerResult says what a zone's rules do with a stranger's request for a page of a site.
type StrangerResult = ruletest.StrangerResult

// strangers holds the visitors that a site must all refuse to count as restricted. Nothing is sent
// to or from their addresses. Those are from consumer networks on three continents, because
// public sites often block bogons and hosting providers.
var strangers = []Request{
	{Client: "73.0.0.1", Version: "2", Headers: browserHeaders},
	{Client: "2003:c0::1", Version: "2", Headers: browserHeaders},
	{Client: "126.0.0.1", Version: "2", Headers: browserHeaders},
	{Client: "79.192.0.1", Headers: map[string]string{"User-Agent": "curl/8.0.0", "Accept": "*/*"}},
}

var browserHeaders = map[string]string{
	"User-Agent":      "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
	"Accept":          "text/html,*/*",
	"Accept-Language": "en",
	"Accept-Encoding": "gzip",
	"Sec-Fetch-Dest":  "document",
	"Sec-Fetch-Mode":  "navigate",
	"Sec-Fetch-Site":  "none",
}

const (
	// otherPage stands for the pages that no rule names.
	otherPage = "/any-other-page"
	// maxOwnRedirects limits the redirects within a site that a stranger follows.
	maxOwnRedirects = 5
	// browserRedirects is the number of redirects after which browsers give up.
	browserRedirects = 20
)

// strangerPrograms spares each view of a list of sites the compilation of the same expressions.
var strangerPrograms = rules.NewPrograms(rules.DefaultPrograms)

// Strangers returns a function that simulates requests from several strangers to a site of z. It reports
// the site as blocked only if all of them are blocked. Rule numbers are positions among z's custom rules.
func Strangers(z *zone.Zone) ruletest.Stranger {
	set, rulesErr := rules.Compile(z, rules.Options{Programs: strangerPrograms})
	compiled, hostsErr := edge.CompileHosts(z)
	if rulesErr != nil || hostsErr != nil { // a draft may be invalid
		return func(_, _ string) StrangerResult { return StrangerResult{Outcome: ruletest.StrangerUnknown} }
	}
	compiled.Rules = set
	return func(host, path string) StrangerResult {
		name := strings.Replace(host, "*", "any", 1)
		result := mostOpen(compiled, name, path)
		result.Loops = loops(compiled, "https", name, path) || loops(compiled, "http", name, path)
		if result.Outcome != ruletest.StrangerBlocked {
			return result
		}
		if name != host { // the rule may let other names below the wildcard pass
			return StrangerResult{Outcome: ruletest.StrangerUnknown}
		}
		result.OnlyRoot = path == "/" && mostOpen(compiled, name, otherPage).Outcome == ruletest.StrangerPasses
		return result
	}
}

// mostOpen tries every stranger with both schemes, until one is not blocked.
func mostOpen(z *edge.Zone, host, path string) (first StrangerResult) {
	for _, scheme := range []string{"https", "http"} {
		for _, stranger := range strangers {
			result := visit(z, stranger, &url.URL{Scheme: scheme, Host: host, Path: path})
			if result.Outcome != ruletest.StrangerBlocked {
				return result
			}
			if first.Outcome == "" {
				first = result
			}
		}
	}
	return first
}

// visit requests a URL, and follows the redirects that stay on its host.
func visit(z *edge.Zone, stranger Request, u *url.URL) StrangerResult {
	isOfSite := u.Path == "/" || u.Path == otherPage
	for range maxOwnRedirects {
		d, ok := decide(z, stranger, u)
		if !ok {
			break
		}
		if d.Outcome != decision.Redirect {
			return resultOf(d)
		}
		next, err := u.Parse(d.Location)
		switch {
		case err == nil && next.Host == u.Host:
			u = next
		case !isOfSite: // the page itself is not served
			return StrangerResult{Outcome: ruletest.StrangerUnknown}
		case u.Path != otherPage: // a front page that leads elsewhere shows nothing of the site
			u = &url.URL{Scheme: u.Scheme, Host: u.Host, Path: otherPage}
		case d.Rule != nil && isZoneRule(d.Rule): // it may send only strangers away
			return StrangerResult{Outcome: ruletest.StrangerUnknown}
		default:
			return StrangerResult{Outcome: ruletest.StrangerPasses}
		}
	}
	return StrangerResult{Outcome: ruletest.StrangerUnknown}
}

// decide returns what a node would do with a stranger's request. ok is false if the URL is not in the zone.
func decide(z *edge.Zone, stranger Request, u *url.URL) (d *decision.Decision, ok bool) {
	stranger.URL = u.String()
	parsed, err := Parse(stranger, z.Config.Name, &z.Config.Settings)
	if err != nil {
		return nil, false
	}
	request := decision.Request{Request: *parsed, AssumeCertificates: true, NoCache: true}
	request.DryRun = true
	d = new(decision.Decision)
	decision.Decide(d, z, &request, nil)
	return d, true
}

// loops reports whether a browser would give up on the redirects within a zone.
func loops(z *edge.Zone, scheme, host, path string) bool {
	u := &url.URL{Scheme: scheme, Host: host, Path: path}
	for range browserRedirects {
		d, ok := decide(z, strangers[0], u)
		if !ok || d.Outcome != decision.Redirect {
			return false
		}
		next, err := u.Parse(d.Location)
		if err != nil || (next.Host != u.Host && !isProxied(z.Config, next.Host)) {
			return false
		}
		u = next
	}
	return true
}

// isProxied reports whether a host leads to the nodes. The zone's rules see no other host's requests.
func isProxied(z *zone.Zone, host string) bool {
	return slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.Proxied && r.Name.String() == host })
}

func resultOf(d *decision.Decision) StrangerResult {
	if d.Outcome == decision.Block && isZoneRule(d.Rule) {
		return StrangerResult{Outcome: ruletest.StrangerBlocked, Rule: d.Rule.Index + 1}
	}
	if d.Outcome == decision.Rejected {
		return StrangerResult{Outcome: ruletest.StrangerUnknown}
	}
	for _, rule := range d.Auth {
		if isZoneRule(rule) {
			return StrangerResult{Outcome: ruletest.StrangerService, Rule: rule.Index + 1}
		}
	}
	return StrangerResult{Outcome: ruletest.StrangerPasses}
}

// isZoneRule is false for the rules that stand for a site's options.
func isZoneRule(r *rules.Rule) bool {
	_, isOption := sites.OptionName(r)
	return !isOption
}
