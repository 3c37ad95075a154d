package doctor

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// judgeVisit says what a visitor got, whichever server is responsible. It leaves the certificate of
// the entrance itself to checkCertificate and checkConnections.
func judgeVisit(v visit) Step {
	if v.loop != nil {
		return Failed.saying("redirect loop: %s", showLoop(v.loop))
	}
	outcome := judgeResponse(v.last())
	if len(v.hops) > 1 && v.last().stage < readingBody {
		outcome.Observed = fmt.Sprintf("%s: %s", v.hops[len(v.hops)-2], v.last().cause())
	}
	for _, hop := range v.hops {
		if hop.chain == nil || (sameCertificate(hop, v.via.https.probe) && hop.url.Host == v.start.Host) {
			continue
		}
		if s := judgeCertificate(hop); s.Status.WorseThan(outcome.Status) {
			outcome = s.Status.saying("%s leads to %s: %s", show(v.start), showPage(hop.url), s.Observed)
		}
	}
	return outcome
}

func judgeResponse(h hop) Step {
	switch {
	case errors.Is(h.err, errNotFollowed), h.noRoute():
		return Skipped.saying("%s", h)
	case errors.Is(h.err, errPrivateName), h.stage == connecting && !h.refused():
		return Warning.saying("%s", h) // visitors on another network may succeed
	case h.stage == awaitingHeader && h.timedOut():
		return Failed.saying("GET %s had no response within %s", show(h.url), requestTimeout)
	case h.stage < readingBody, h.status >= http.StatusInternalServerError:
		return Failed.saying("%s", h)
	case h.timedOut():
		return Warning.saying("%s, but its body did not end within %s", h, requestTimeout)
	case h.err != nil:
		return Failed.saying("%s, but its body is cut off or damaged (%s)", h, h.cause())
	case h.status == http.StatusUnauthorized:
		return Skipped.saying("%s: %s", h, signInRequired)
	case h.status >= http.StatusBadRequest:
		return Warning.saying("%s", h)
	case h.status > http.StatusMultipleChoices:
		return Failed.saying("%s without a valid Location header", h)
	}
	return OK.saying("%s", h)
}

const signInRequired = "a password or sign-in is required, so the origin was not checked"

func sameCertificate(a, b hop) bool {
	return slices.EqualFunc(a.chain, b.chain, (*x509.Certificate).Equal)
}

func showLoop(loop []hop) string {
	var pages []string
	for _, hop := range loop {
		pages = append(pages, showPage(hop.url))
	}
	return list(append(pages, showPage(loop[len(loop)-1].location)), " → ")
}

// worstVisit returns the visit of a path that ended worst at some entrances. Among equals, it prefers
// one that got past the cache.
func (h *host) worstVisit(path string, entrances ...*entrance) (worst visit, found bool) {
	for _, v := range h.visits {
		if v.start.Path != path || !slices.Contains(entrances, v.via) {
			continue
		}
		showsMore := found && v.outcome.Status == worst.outcome.Status && worst.last().cached && !v.last().cached
		if !found || showsMore || v.outcome.Status.WorseThan(worst.outcome.Status) {
			worst, found = v, true
		}
	}
	return worst, found
}
