package siteverify

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/privacy"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

func isSuccess(status int) bool  { return status/100 == 2 }
func wasServed(status int) bool  { return isSuccess(status) || status == http.StatusNotModified }
func isRedirect(status int) bool { return status/100 == 3 && status != http.StatusNotModified }
func isMissing(status int) bool  { return status == http.StatusNotFound || status == http.StatusGone }
func isBlock(status int) bool    { return status == http.StatusForbidden || status == statusClosed }
func isDenial(status int) bool   { return exposure.Denies(status) || status == statusClosed }

func isUnavailable(r *response) bool { return r.status == http.StatusServiceUnavailable }

func isPermanent(status int) bool {
	return status == http.StatusMovedPermanently || status == http.StatusPermanentRedirect
}

func asksToSignIn(r *response) bool { return exposure.AsksToSignIn(r.status, r.location) }

func expected(code, message string) finding {
	return finding{code: code, message: message, expected: true}
}

// judge returns the differences between the servers.
func (p *pair) judge() []finding {
	old, now := p.last()
	if problem := p.problem(); problem != "" {
		return []finding{{code: Unanswered, message: problem, old: old.describe(), now: now.describe()}}
	}
	switch {
	case isRedirect(old.status) && isRedirect(now.status):
		return append(p.judgeRedirect(), p.judgeHeaders()...)
	case p.isUnhandled() && len(now.body) > 0 && isSuccess(now.status):
		return []finding{p.differs(Public, "the old server sends its empty response for unhandled paths, but the node serves a page")}
	case old.status != now.status:
		return []finding{p.judgeStatus()}
	}
	// The headers of another page say nothing about the usual ones.
	if content := p.judgeContent(); content != nil {
		return content
	}
	return p.judgeHeaders()
}

// problem returns why the responses cannot be compared, or "".
func (p *pair) problem() string {
	old, now := p.last()
	switch {
	case old.err != nil:
		return "the old server did not respond"
	case now.err != nil:
		return "the node did not respond"
	case old.status == http.StatusTooManyRequests || now.status == http.StatusTooManyRequests:
		return "a server limits the rate of requests; lower --rate"
	case wasServed(p.logged) && slices.ContainsFunc(p.old, isUnavailable):
		return "the old server returns 503, as nginx does when it limits the rate of requests; lower --rate"
	case old.status == http.StatusBadGateway || old.status == http.StatusGatewayTimeout:
		return "the old server cannot reach its origin"
	case !p.steady():
		return "the status changes from one request to the next"
	}
	return ""
}

func (p *pair) differs(code, message string) finding {
	old, now := p.last()
	return finding{code: code, message: message, old: old.describe(), now: now.describe()}
}

// judgeStatus explains two different statuses.
func (p *pair) judgeStatus() finding {
	old, now := p.last()
	path, _, _ := strings.Cut(p.target, "?")
	isDotfile := strings.Contains(strings.TrimPrefix(path, "/.well-known"), "/.")
	getsFallback := isSuccess(now.status) && now.resembles(p.nodeMissing, p.method)
	change := statusText(old.status) + " becomes " + statusText(now.status)
	switch {
	case isDotfile && getsFallback && (isBlock(old.status) || isMissing(old.status)):
		return expected(Status, "a dotfile gets the site's fallback page instead of a refusal")
	case isSuccess(now.status) && old.status == http.StatusUnauthorized:
		return p.differs(Public, "the old server requires a password, but the node serves anyone")
	case isSuccess(now.status) && isBlock(old.status):
		return p.differs(Public, "the old server refuses the request, but the node serves it")
	case isSuccess(now.status) && asksToSignIn(old):
		return p.differs(Public, "the old server redirects to a sign-in page, but the node serves anyone")
	case isSuccess(now.status) && isMissing(old.status) && !getsFallback:
		return p.differs(Public, "the old server has no such page, but the node serves one")
	case isRedirect(old.status) || isRedirect(now.status):
		return p.differs(Redirect, change)
	case p.isUnhandled() && now.status == http.StatusNotFound:
		return expected(Status, "nodes send 404 for a path that nothing handles, instead of an empty 200")
	case refusesAlike(old.status, now.status, isDotfile || strings.HasSuffix(path, "/")) && !wasServed(p.logged):
		return expected(Status, "both refuse the request, with another status")
	}
	return p.differs(Status, change)
}

// refusesAlike reports whether two refusals mean the same. A blocked URL may become a missing one.
// Another status may show a lost access rule, unless nodes never serve the path from a directory, so
// that it is unlisted.
func refusesAlike(old, now int, unlisted bool) bool {
	if now/100 != 4 {
		return false
	}
	if isBlock(old) && isMissing(now) {
		return true
	}
	switch old {
	case http.StatusForbidden:
		return unlisted && now != http.StatusUnauthorized
	case statusClosed:
		return now == http.StatusForbidden || unlisted
	case http.StatusNotFound:
		return now == http.StatusForbidden || now == http.StatusBadRequest
	}
	return old == http.StatusBadRequest
}

// isUnhandled reports whether the old server has sent the empty 200 with which Caddy responds to a
// request that no directive handles.
func (p *pair) isUnhandled() bool {
	isBlank := func(r *response) bool {
		return r.status == http.StatusOK && r.size <= 0 && len(r.body) == 0 && r.header["Content-Type"] == nil
	}
	old, _ := p.last()
	return isBlank(old) && isBlank(p.oldMissing)
}

// resembles reports whether r has the status and the body of page, as far as the method shows.
func (r *response) resembles(page *response, method string) bool {
	return r.status == page.status && r.size == page.size && (method == http.MethodHead || bytes.Equal(r.body, page.body))
}

func (p *pair) judgeRedirect() []finding {
	old, now := p.last()
	switch {
	case !p.sameDestination():
		return []finding{p.differs(Redirect, "the redirect leads elsewhere")}
	case isPermanent(old.status) && !isPermanent(now.status):
		return []finding{p.differs(Redirect, "a permanent redirect becomes temporary")}
	case !isPermanent(old.status) && isPermanent(now.status):
		return []finding{p.differs(Redirect, "a temporary redirect becomes permanent")}
	case old.status != now.status:
		return []finding{expected(Redirect, fmt.Sprintf("%d becomes %d, which is the same to a GET", old.status, now.status))}
	}
	return nil
}

// sameDestination ignores the query if the old server's varies, as with the nonce of a sign-in.
func (p *pair) sameDestination() bool {
	old, now := p.last()
	if old.location == p.old[0].location {
		return sameURL(old.location, now.location)
	}
	page, _, _ := strings.Cut(now.location, "?")
	return slices.ContainsFunc(p.old, func(r *response) bool {
		other, _, _ := strings.Cut(r.location, "?")
		return sameURL(other, page)
	})
}

// sameURL ignores which characters are escaped, on which servers disagree.
func sameURL(a, b string) bool { return requesttarget.DecodePath(a) == requesttarget.DecodePath(b) }

func withSlash(target string) string {
	path, query, _ := strings.Cut(target, "?")
	return requesttarget.Join(path+"/", query)
}

func statusText(status int) string {
	if status == statusClosed {
		return "a closed connection"
	}
	return strconv.Itoa(status)
}

// shownBytes limits a URL or a value in a report.
const shownBytes = 200

func (r *response) describe() string {
	switch {
	case r.err != nil:
		return safetext.Clip(r.err.Error(), shownBytes)
	case isRedirect(r.status):
		return statusText(r.status) + " to " + showURL(r.location)
	}
	text := strings.TrimSpace(statusText(r.status) + " " + r.shape().Type)
	if r.size >= 0 && r.status != statusClosed {
		text += fmt.Sprintf(", %d bytes", r.size)
	}
	return text
}

// mayRepeat reports whether a logged target is safe to send and to quote.
func mayRepeat(target string) bool {
	path, query, _ := strings.Cut(target, "?")
	return privacy.MayRepeat(privacy.URL{Path: path, Query: query, Source: privacy.Logged})
}

// showURL omits what may be a secret, because reports end up in the logs of pipelines.
func showURL(url string) string {
	if mayRepeat(url) {
		return printable(url)
	}
	path, _, hasQuery := strings.Cut(url, "?")
	shown := privacy.Mask(path, "*")
	if hasQuery {
		shown += "?…"
	}
	return printable(shown)
}

func printable(text string) string {
	return safetext.Clip(strings.ToValidUTF8(text, "\uFFFD"), shownBytes)
}
