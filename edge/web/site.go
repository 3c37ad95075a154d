package web

import (
	"cmp"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/password"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// checkPassword reports whether a request has the password of the user in rule. If not, it has sent
// the response.
func (x *exchange) checkPassword(rule *rules.Rule) bool {
	err := password.ErrWrong
	if sent := decision.Authorization(&x.decision); sent != nil && x.repetition == nil {
		hash := cmp.Or(rule.Parameters.Value, rule.Parameters.Body)
		site := decision.SiteOf(x.zone, x.rule.Host) // a client can invent any number of hosts for a wildcard
		err = x.server.passwords.Check(password.Attempt{
			Owner: x.zone.Owner(), Site: site.Host, Client: x.rule.Client, Hash: hash, Authorization: sent[0],
		})
	}
	x.notePassword(rule, err)
	if err == nil {
		return true
	}
	x.note(rule)
	if errors.Is(err, password.ErrBusy) {
		x.w.Header().Set("Retry-After", retryAfter(password.MaxWait))
		x.fail(http.StatusTooManyRequests, "There are too many attempts to sign in.")
		return false
	}
	if x.divertChallenge() {
		return false
	}
	// A valid realm has no quotes or backslashes, and neither do a host and a path in normal form.
	x.w.Header().Set("WWW-Authenticate", `Basic realm="`+rule.Parameters.Key+`", charset="UTF-8"`)
	x.fail(http.StatusUnauthorized, "This page requires a user name and password.")
	return false
}

// sendFixed sends a site's fixed response. Response rules treat it as an origin's.
func (x *exchange) sendFixed() {
	rule, h := x.decision.Fixed, x.w.Header()
	p := &rule.Parameters
	if x.note(rule); x.repetition != nil {
		x.repetition.forwarded = time.Now() // it is compared with the backend that it replaces
	}
	if p.Status != http.StatusNoContent {
		h.Set("Content-Type", p.ContentType)
		h.Set("Content-Length", strconv.Itoa(len(p.Body)))
	}
	h.Set("Cache-Control", "no-cache")
	h.Set("X-Content-Type-Options", "nosniff")
	x.runResponsePhases(p.Status)
	x.w.WriteHeader(p.Status)
	if x.r.Method != http.MethodHead {
		io.WriteString(x.w, p.Body) //nolint:errcheck // fails only if the client disconnected
	}
}

// lacksFinalSlash reports whether a browser is opening a stripped prefix itself. The origin would send
// its front page for /app, whose relative links work only from /app/. Other clients have no use for a
// redirect, and may not follow it.
func (x *exchange) lacksFinalSlash() bool {
	prefix := x.decision.Prefix
	// The node's own requests are meant to test the origin.
	if x.rule.Path != prefix || x.repetition != nil || x.visit.Probe {
		return false
	}
	visited, query, _ := strings.Cut(x.rule.Original, "?")
	reads := x.r.Method == http.MethodGet || x.r.Method == http.MethodHead
	if visited != prefix || !reads || x.tunnelSlot || !x.acceptsPage() {
		return false
	}
	// A rule that redirects /app/ to /app would make a loop.
	d, _, err := x.decideOther(requesttarget.Join(prefix+"/", query))
	return err == nil && d.Outcome == decision.Forward && d.Fixed == nil
}

// correctLocations applies the options strip and rewrite_redirects to an origin's response headers.
func (x *exchange) correctLocations() {
	d := &x.decision
	prefix := d.Prefix
	if x.php != nil {
		prefix = "" // a script sees the visitor's whole path
	}
	if prefix == "" && !d.RewritesRedirects() {
		return
	}
	s := sites.Forwarded{
		Prefix: prefix, Host: x.rule.Host, Path: x.rule.Path,
		Redirects: d.RewritesRedirects(), Secure: x.rule.Scheme == "https", Authority: x.rule.Authority,
	}
	if o := x.target.Origin; o != nil {
		s.Origin = []string{o.Address, o.HostHeader, d.OriginHost}
	}
	s.Restore(x.w.Header())
}

// withHTTPSPort adds the node's HTTPS port to a redirect from HTTP, if the client named the node's
// own HTTP port. Such a client is not behind a mapping from ports 80 and 443.
func (x *exchange) withHTTPSPort(location string) string {
	s := x.server
	rest, upgrades := strings.CutPrefix(location, "https://")
	_, port, _ := net.SplitHostPort(x.r.Host)
	if !upgrades || x.scheme != "http" || s.TLSAddr() == nil || port == "80" || port != portOf(s.Addr()) {
		return location
	}
	if port = portOf(s.TLSAddr()); port == "443" {
		return location
	}
	host, target, _ := strings.Cut(rest, "/")
	return "https://" + host + ":" + port + "/" + target
}

func portOf(a net.Addr) string { return (&url.URL{Host: a.String()}).Port() }
