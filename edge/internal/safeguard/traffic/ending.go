package traffic

import (
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/guardyn-edge/guardyn/edge/internal/decision"
	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
)

// Ending holds the details of a finished request that only some requests need to report.
type Ending struct {
	Request  *http.Request
	Scheme   string
	Client   netip.Addr // behind any trusted proxies
	Decision *decision.Decision
	Status   int
	Location string // of the response
	At       time.Time
}

// NeedsEnding reports whether the caller must call ReportEnding before v.End. That is rare for a
// successful request.
func NeedsEnding(v *Visit, status int) bool {
	if v.state == nil || v.withheld {
		return false
	}
	if classOf(status, false) == redirected {
		return true
	}
	f := v.state.followUp.Load()
	if f == nil {
		return false
	}
	isSampled := v.sample.data != ""
	return status >= http.StatusBadRequest || isSampled || f.failing.Load() > 0
}

// ReportEnding looks for a redirect loop, and counts the request if its zone has changed recently.
func ReportEnding(v *Visit, e *Ending) {
	s := subject{ClientOf(e.Client), v.host, e.Request.Method, v.path}
	if s.reads() && classOf(e.Status, false) == redirected && e.Location != "" {
		v.looped = v.continuesLoop(e)
	}
	f := v.state.followUp.Load()
	// A request that began before the change says nothing about it.
	if f == nil || v.start.Before(f.change.at) {
		return
	}
	result := ending{subject: s, address: e.Client, symptom: v.symptom(e.Status), status: e.Status, loops: v.looped, at: e.At}
	result.signedIn = credential.InRequest(e.Request.Header, "", nil)
	switch d := e.Decision; {
	case e.Status < http.StatusBadRequest:
	case d.Outcome != decision.Forward && f.rules.isOld(d.Rule, e.Client):
		return
	case d.Outcome != decision.Forward:
		result.cause, result.byRule = d.Cause(), d.Outcome == decision.Block || d.Outcome == decision.RateLimited
	case v.local && len(d.Auth) == 0: // the host has no backend
		result.cause = v.host
	case len(d.Auth) > 0 && denies(e.Status):
		result.cause = decision.RuleName(d.Auth[0])
	}
	// Without an earlier success, only a failure that a signed-in visitor cannot have caused says anything.
	// A later server error is more likely to be an outage.
	earlyServerError := e.Status >= http.StatusInternalServerError && e.At.Sub(f.change.at) < followTime
	if earlyServerError || e.Status == http.StatusRequestEntityTooLarge || result.byRule {
		result.telling = result.signedIn
	}
	// An editor does not try again. Replay has asked about the rule, unless the node had no samples.
	isEdit := result.signedIn && writes(s.method) && !ProbePath(v.path)
	result.decisive = f.blind && isEdit && e.Decision.Outcome == decision.Block
	// The origin refuses scanners all the time. A new rule is suspect unless it refuses only their paths.
	isVisitor := result.signedIn || FromBrowser(e.Request.Header)
	result.plausible = !optionalPath(v.path) && (isVisitor || (result.byRule && !ProbePath(v.path)))
	// The names of a release's scripts are new, so they cannot have worked before.
	if classOf(e.Status, v.local) == notFound && NeededByOwnPage(v.host, v.path, e.Request.Header) && !f.wasRefused(&result) {
		result.telling = true
	}
	if f.count(CountedHost(v), &result) {
		v.recorder.following.Store(f.zone, v.state)
	}
}

func (v *Visit) continuesLoop(e *Ending) bool {
	from, err := url.ParseRequestURI(e.Request.RequestURI)
	if err != nil {
		return false
	}
	from.Scheme, from.Host = e.Scheme, v.host
	header := e.Request.Header
	return v.recorder.redirects.add(requester{e.Client, header.Get("User-Agent"), header.Get("Cookie")}, from, e.Location, e.At)
}
