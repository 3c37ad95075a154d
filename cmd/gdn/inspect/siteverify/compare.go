package siteverify

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
)

// rounds is how often a request is sent before a difference counts. What the old server's own responses
// disagree on, such as times and tokens, is no difference.
const rounds = 3

// result holds the findings for a request, and the last response of each server.
type result struct {
	findings []finding
	old, now *response
}

// pair holds the responses of both servers to one request, in order.
type pair struct {
	request
	old, now []*response
	// oldMissing and nodeMissing are the responses to a page that does not exist.
	oldMissing, nodeMissing *response
	overTLS                 bool
}

func (p *pair) last() (old, now *response) { return p.old[len(p.old)-1], p.now[len(p.now)-1] }

// steady reports whether each server has always responded with the same status.
func (p *pair) steady() bool {
	for _, all := range [...][]*response{p.old, p.now} {
		if slices.ContainsFunc(all, func(r *response) bool { return r.status != all[0].status }) {
			return false
		}
	}
	return true
}

// compare sends r to both servers until they agree, or have differed in every round.
func (v *verification) compare(ctx context.Context, r request) result {
	p := v.newPair(r)
	var found []finding
	for mayRestart := true; len(p.old) < rounds; {
		v.round(ctx, p)
		if !p.steady() && mayRestart { // one failure may be chance
			p, mayRestart = v.newPair(p.request), false
			continue
		}
		if origin := p.withheldOrigin(); origin != "" {
			p = v.newPair(p.with(http.Header{"Origin": {origin}}))
			continue
		}
		found = p.judge()
		if !slices.ContainsFunc(found, isDifference) {
			break
		}
	}
	old, now := p.last()
	if slices.ContainsFunc(found, isDifference) && now.err == nil {
		if explained := v.explainSpelling(ctx, p); explained != nil {
			return result{explained, old, now}
		}
	}
	if slices.ContainsFunc(found, changesPage) && p.mayBeBarePrefix() && v.servesAsWithSlash(ctx, p) {
		found = []finding{expected(Status, "a prefix also covers its path without the final slash")}
	}
	return result{found, old, now}
}

func isDifference(f finding) bool { return !f.expected }

// explainSpelling returns the findings for a target that nodes do not forward as it is, and nil for any
// other. Only scanners send those, and no option changes how nodes read them.
func (v *verification) explainSpelling(ctx context.Context, p *pair) []finding {
	_, now := p.last()
	parsed, err := requesttarget.Parse(p.target)
	switch {
	case err != nil && now.status == http.StatusBadRequest:
		return []finding{expected(Status, "nodes reject a malformed or ambiguous URL")}
	case err != nil || parsed.Forwarded == p.target:
		return nil
	}
	found := []finding{expected(Status, "nodes resolve the dot segments of a path")}
	if v.skips(parsed.Forwarded) {
		return found
	}
	// The node has served /a/../admin as /admin, so that is the page which must not differ.
	resolved := p.request
	resolved.target = parsed.Forwarded
	return append(found, v.compare(ctx, resolved).findings...)
}

func (v *verification) newPair(r request) *pair {
	return &pair{request: r, oldMissing: v.old.missing, nodeMissing: v.node.missing, overTLS: v.Old.Scheme == "https" && v.Node.Scheme == "https"}
}

func (v *verification) round(ctx context.Context, p *pair) {
	var both sync.WaitGroup
	both.Go(func() { p.old = append(p.old, v.old.fetch(ctx, p.request)) })
	p.now = append(p.now, v.node.fetch(ctx, p.request))
	both.Wait()
}

// withheldOrigin returns the web origin that the old server allows unasked. Nodes send the header only to
// a request from that origin, which is the same to a browser.
func (p *pair) withheldOrigin() string {
	old, now := p.last()
	allowed := old.header.Get(allowOrigin)
	if p.header["Origin"] != nil || allowed == "*" || now.header[allowOrigin] != nil {
		return ""
	}
	return allowed
}

// changesPage reports whether a finding is about more than the headers of a page.
func changesPage(f finding) bool { return !f.expected && f.code != Header && f.code != Caching }

// mayBeBarePrefix reports whether the request may be for /api, where the old server has only /api/. That
// then redirects to the final slash, or treats the path like any that does not exist.
func (p *pair) mayBeBarePrefix() bool {
	old, now := p.last()
	path, _, _ := strings.Cut(p.target, "?")
	if p.problem() != "" || strings.HasSuffix(path, "/") {
		return false
	}
	if isRedirect(old.status) {
		// Without the redirect, a browser resolves the relative links of /app against / instead of /app/.
		breaksLinks := isSuccess(now.status) && staticfiles.IsPage(now.header.Get("Content-Type"))
		return sameURL(old.location, withSlash(p.target)) && !breaksLinks
	}
	return old.status == http.StatusNotFound || old.resembles(p.oldMissing, p.method)
}

// servesAsWithSlash reports whether the node redirects to the final slash, or has the status that the old
// server has with one. Bodies may differ, because the origin gets another path.
func (v *verification) servesAsWithSlash(ctx context.Context, p *pair) bool {
	old, now := p.last()
	target := p.request
	target.target = withSlash(p.target)
	if !isRedirect(old.status) && isRedirect(now.status) && sameURL(now.location, target.target) {
		return true
	}
	followed := v.old.fetch(ctx, target)
	// A page that names its own URL differs with any slash, so only a new status or kind shows a prefix.
	isPrefix := followed.status != old.status || followed.shape().Type != old.shape().Type
	return isPrefix && followed.status == now.status
}
