package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone/site"
)

// checkPath judges the rules and the origin of one path, by its worst visit at the nodes.
func (h *host) checkPath(ctx context.Context, path string) (rules, origin Step) {
	v, visited := h.worstVisit(path, h.nearest...)
	if !visited {
		origin = unchecked(errNoNode)
		if len(h.nearest) > 0 {
			origin = Skipped.saying("%s was not requested", path)
		}
		return h.checkRules(ctx, visit{start: h.pageURL("http", path)}), origin
	}
	origin = h.checkOrigin(ctx, h.bypassCache(ctx, h.preferDeclaredURL(ctx, v)))
	worksElsewhere := slices.ContainsFunc(h.nearest, func(e *entrance) bool {
		other, ok := h.worstVisit(path, e)
		return ok && v.outcome.Status.WorseThan(other.outcome.Status)
	})
	if worksElsewhere {
		origin.Observed = fmt.Sprintf("through %s, %s", h.label(v.via), origin.Observed)
	}
	return h.checkRules(ctx, v), origin
}

// checkOrigin adds the cause and the fix to the outcome of a visit.
func (h *host) checkOrigin(ctx context.Context, v visit) Step {
	s, last := v.outcome, v.last()
	leftZone := last.url.Host != v.start.Host && !h.serves(ctx, last.url.Host)
	badCertificate := s.Status != judgeResponse(last).Status
	redirectFailed := len(v.hops) > 1 && (last.stage < awaitingHeader || leftZone || badCertificate)
	switch {
	case ctx.Err() != nil:
		return unchecked(ctx.Err())
	case v.loop != nil:
		return Skipped.saying("the redirects do not end")
	case !s.Status.WorseThan(Skipped):
		return h.checkSource(ctx, v)
	case redirectFailed:
		return h.fixRedirect(s, v)
	case last.stage < awaitingHeader, badCertificate:
		return h.askOperator(s, "check the nodes")
	}
	route, err := h.route(ctx, last.url)
	if err != nil {
		route = new(client.RuleTestResult) // the outcome holds, although its cause is less certain
	}
	fromSite := h.site != nil && route.Status == last.status && decidingRule(route) == nil
	switch {
	case fromSite && h.site.Config.Maintenance && last.status == http.StatusServiceUnavailable:
		return h.publish(Warning.saying("%s, because the site is in maintenance", last).fix("end it when the work is done").
			by(remedy.EditSite).run("gdn site set %s --maintenance=false", quote(h.owner)))
	case fromSite && last.status == http.StatusNotFound && len(site.Backends(h.backendOf(last.url.Path).Path)) == 0:
		return Skipped.saying("%s, because the site serves only its paths", last).optional()
	case fromConfiguration(route, last) && route.Fixed:
		return Warning.saying("%s, which is a fixed response of the site", last).
			fix("unless that is intended, remove it with gdn site set %s --path %s --unset respond", quote(last.url.Hostname()), quote(last.url.Path)).
			plainly("unless that is intended, remove it").by(remedy.EditSite)
	case fromConfiguration(route, last):
		return Skipped.saying("%s from a rule, so the origin was not contacted", last)
	case h.withholdsSignIn(ctx, v, route): // the step about the certificate has the fix
		return Skipped.saying("%s: %s", last, signInRequired)
	case last.status == http.StatusLoopDetected && len(route.AuthPools) > 0:
		return Failed.saying("%s: the authentication service or the origin leads back to a node", last).
			fix("give that server's own address, and not the URL of a site").by(remedy.EditSite)
	case last.status == http.StatusLoopDetected:
		return Failed.saying("%s: the origin leads back to a node", last).fix("give the origin's own address with gdn site set %s --origin", quote(h.owner)).
			plainly("give the origin's own address").by(remedy.EditSite)
	case last.err != nil, last.status >= http.StatusInternalServerError:
		return h.explainFailure(ctx, s, last, route)
	case last.status < http.StatusBadRequest:
		return s.fix("correct the origin's redirect")
	}
	h.responded.Store(last.url.Hostname(), true)
	return h.explainClientError(ctx, v, route)
}

// fromConfiguration reports whether a response is that of a rule or of a site's option.
func fromConfiguration(route *client.RuleTestResult, response hop) bool {
	return route.Status == response.status && (decidingRule(route) != nil || route.Fixed || route.Location != "")
}

// checkSource finds out whether a visit that did not fail has reached the origin.
func (h *host) checkSource(ctx context.Context, v visit) Step {
	var last hop // the last response of one of the zone's sites
	var route *client.RuleTestResult
	for _, hop := range v.hops {
		if hop.err != nil || (hop.url.Host != v.start.Host && !h.serves(ctx, hop.url.Hostname())) {
			break
		}
		h.responded.Store(hop.url.Hostname(), true)
		var err error
		if route, err = h.route(ctx, hop.url); err != nil {
			return Skipped.saying("%s, but its source is unknown: %v", hop, err)
		}
		if len(route.AuthPools) > 0 && hop.location != nil && !fromConfiguration(route, hop) {
			return Skipped.saying("%s: %s", hop, signInRequired)
		}
		last = hop
	}
	switch {
	case v.outcome.Status != OK:
		return v.outcome
	case route == nil:
		return Skipped.saying("%s, but its source is unknown", v.last())
	case fromConfiguration(route, last):
		return Skipped.saying("%s from a rule or an option of the site, so the origin was not contacted", last).optional()
	case last.cached:
		return Skipped.saying("%s from the cache, so the origin was not contacted", last)
	case route.Function != "":
		return OK.saying("%s through the function %s", last, route.Function)
	case last.location != nil:
		return OK.saying("%s, which ends with %d", last, v.last().status)
	}
	return v.outcome
}

// fixRedirect sets the fix for a redirect whose target does not work.
func (h *host) fixRedirect(s Step, v visit) Step {
	last := v.last()
	target := last.url.Hostname()
	isInternal := errors.Is(last.err, errPrivateAddress) || errors.Is(last.err, errPrivateName) || last.url.Port() != ""
	switch {
	case isInternal:
		return s.fix("redirect to a public URL instead: set the application's base URL to %s, or correct the rule or the sign-in URL", h.url(v.start.Scheme, ""))
	case errors.Is(last.err, errNoAddress):
		return s.fix("add a DNS record for %s, or correct the redirect, which often comes from the application's base URL", target)
	case errors.Is(last.err, errHTTPSOff):
		return h.askOperator(s, "set GUARDYN_HTTPS_LISTEN on the nodes")
	case last.stage == handshaking, judgeResponse(last).Status == OK:
		return s.fix("give %s a working certificate, or remove the redirect", target)
	}
	return s.fix("repair %s, or correct the redirect to it", showPage(last.url))
}

// mentionsTLS matches the pages with which web servers reject plain HTTP on a TLS port. They have no
// status of their own.
var mentionsTLS = regexp.MustCompile(`\b(HTTPS|SSL|TLS)\b`)

// explainClientError suggests the likely cause of a 4xx response.
func (h *host) explainClientError(ctx context.Context, v visit, route *client.RuleTestResult) Step {
	s, last := v.outcome, v.last()
	var b, final backend // of the first and the last request
	if last.url.Host == v.start.Host {
		b, final = h.backendOf(v.start.Path), h.backendOf(last.url.Path)
	}
	plainOrigins := originFlags(b.Origins)
	secureOrigins := strings.ReplaceAll(plainOrigins, "http://", "https://")
	wantsTLS := last.status == http.StatusBadRequest && mentionsTLS.MatchString(last.text)
	notFound := last.status == http.StatusNotFound
	prefixHasOrigins := len(b.prefix) > 1 && len(b.Origins) > 0
	fromFiles := final.onlyFiles() && route.Function == "" && (route.Pool == "" || slices.Contains(h.site.Pools, route.Pool))
	fromPHP := final.PHPRoot != "" && route.Function == ""
	learned, _ := h.entryBelow(v, evidence.SourceLearned)
	switch {
	case len(route.AuthPools) > 0 && last.status == http.StatusForbidden:
		return Skipped.saying("%s: %s", last, signInRequired)
	case len(route.AuthPools) > 0:
		return Warning.saying("%s, from the authentication service or the origin", last).
			fix("check the path of the authentication service; it must return 2xx to admit a visitor, and 401 or a redirect to ask for a sign-in")
	case last.status == http.StatusTooManyRequests:
		return s.fix("check the rate limits of the zone and the origin; this check opened %s", plural.Count(len(h.visits), "page"))
	case learned.Result == evidence.ListPassed:
		return Skipped.saying("%s, but visitors use %s", last, showItem(learned)).optional()
	case notFound && h.isBarePrefix(last.url.Path) && h.visitorsReach(last.url.Path):
		return Skipped.saying("%s, but visitors' requests below it have succeeded in the last hour", last).
			fix("check one of their URLs with gdn doctor URL").plainly("declare a check of one of their URLs")
	case fromPHP && notFound:
		return h.explainPHPNotFound(ctx, s, final, cmp.Or(route.Path, last.url.Path))
	case fromPHP:
		return s.fix("read the application's log, and check that the nodes and PHP-FPM may read the files in %s", final.PHPRoot)
	case fromFiles && notFound:
		return h.explainMissingFile(ctx, v, final, cmp.Or(route.Path, last.url.Path))
	case fromFiles:
		return s.fix("let the user of every node read the files in %s", final.Files)
	case route.Function != "":
		return s.fix("if this page should exist, correct the function %s, or its origin", route.Function).by(remedy.EditFunctions)
	case wantsTLS && secureOrigins != plainOrigins:
		s = s.fix("the origin expects TLS, so use its https URL; add --origin-ca FILE if its CA is private").
			plainly("the origin expects TLS, so use its https URL, and add its CA if that is private")
		return h.publish(s.by(remedy.EditSite).run("%s%s", h.setCommand(b), secureOrigins))
	case notFound && prefixHasOrigins && (h.requested == nil || !h.visitorsReach(b.prefix)):
		return h.explainPrefix(v, b)
	case notFound && v.start.Path != "/":
		return s.fix("the origin has no such page; check the path, and read the origin's log")
	case last.status == http.StatusMisdirectedRequest:
		return s.fix("the origin wants the same name in TLS and in the Host header, so set its sni to %s in its pool", last.url.Host).by(remedy.EditPools)
	case last.status == http.StatusBadRequest:
		return s.fix("read the origin's log; it may have to allow the host %s, or trust the nodes as proxies that send X-Forwarded-For", last.url.Host)
	}
	return s.fix("if this page should exist, check that the origin serves the host %s, or set the origin's host_header in its pool", last.url.Host)
}

// isBarePrefix reports whether path was visited only because it is a prefix of the site.
func (h *host) isBarePrefix(path string) bool {
	return h.requested == nil && path != "/" && slices.Contains(h.paths(), path)
}

// explainPrefix explains a 404 from the origins of a prefix.
func (h *host) explainPrefix(v visit, b backend) Step {
	s := v.outcome
	if !isUnder(v.last().url.Path, b.prefix) {
		return s.fix("the origin redirects out of %s, so set the application's base URL to %s", b.prefix, show(h.url(v.start.Scheme, b.prefix)))
	}
	s = s.by(remedy.EditSite)
	if b.Strip {
		s = s.fix("if this page should exist and the origin expects %s in its paths, keep the prefix", b.prefix)
		return h.publish(s.run("%s --unset strip", h.setCommand(b)))
	}
	return h.publish(s.fix("if this page should exist and the origin serves it without %s, strip the prefix", b.prefix).run("%s --strip", h.setCommand(b)))
}
