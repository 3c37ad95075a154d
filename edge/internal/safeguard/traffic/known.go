package traffic

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/learned"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
)

// This file finds the failures that need no baseline, because the zone's list shows that such requests
// have worked. A quiet or restarted node has too few counts to compare with.

// knownRequest is the part of a learned entry that identifies its requests.
type knownRequest struct {
	host, method, path string
	pattern            bool
	hasOrigin          bool
	signedIn           bool
	bodySize           int64 // the largest
}

// knownRequests holds the requests of a zone that worked before a change.
type knownRequests []knownRequest

func knownRequestsOf(entries []learned.Entry) (known knownRequests) {
	for _, e := range entries {
		isPage := e.Type == 0 && e.Outcome() == learned.Worked && (classOf(e.Status, false) == succeeded || !e.Reads())
		// These patterns also cover the paths that scanners try.
		isVague := e.Pattern && (e.Reads() || strings.HasPrefix(e.Path, "/*"))
		if isPage && !isVague {
			known = append(known, knownRequest{
				host: e.Name, method: e.Method, path: e.Path, pattern: e.Pattern,
				hasOrigin: e.Header.Header()["Origin"] != nil, signedIn: e.SignedIn, bodySize: e.BodySize,
			})
		}
	}
	return known
}

func (k *knownRequest) covers(s *subject) bool {
	if k.host != s.host || k.method != s.method {
		return false
	}
	if !k.pattern {
		return k.path == s.path
	}
	directory, fileType, _ := strings.Cut(k.path, "*")
	return strings.HasPrefix(s.path, directory) && strings.HasSuffix(s.path, fileType)
}

// patterns returns the entries that stand for many paths.
func (all knownRequests) patterns() knownRequests {
	return slices.Clone(slices.DeleteFunc(all, func(k knownRequest) bool { return !k.pattern }))
}

// has reports whether an entry covers s and meets a further condition, which may be nil.
func (all knownRequests) has(s *subject, condition func(knownRequest) bool) bool {
	return slices.ContainsFunc(all, func(k knownRequest) bool { return k.covers(s) && (condition == nil || condition(k)) })
}

// knownFailure returns the key of r's failure if r is a request that would have worked, and otherwise "".
func (z *ZoneWatch) knownFailure(r *watchedRequest, status int, c class, t testimony) string {
	if !r.changed || r.original == nil || t.standing <= mostlyFails {
		return ""
	}
	var key string
	switch d := r.decision; {
	case d.signal != "":
		if z.refusesVisitor(r, t) {
			key = evidence.DecisionKey(d.signal, d.cause)
		}
	case r.reply.defect != "":
		hasOrigin := r.original.Header["Origin"] != nil
		if z.known.has(&r.subject, func(k knownRequest) bool { return k.hasOrigin == hasOrigin }) {
			key = string(r.reply.defect)
		}
	case c == clientError, c == notFound:
		if z.rejectsKnown(r, status, t) {
			key = string(evidence.ClientErrors)
		}
	case c == serverError:
		if !z.wasSampled(r) && z.known.has(&r.subject, nil) {
			key = string(evidence.ServerErrors)
		}
	case c == redirected:
		if !r.local && z.shutsOutMembers(r, t) {
			key = string(evidence.OriginRedirects)
		}
	}
	if key == "" {
		return ""
	}
	return evidence.KnownKey(key)
}

// refusesVisitor reports whether a new decision of the node turns away a client that the site otherwise
// serves, in a path group that replay had no samples of.
func (z *ZoneWatch) refusesVisitor(r *watchedRequest, t testimony) bool {
	isScan := ProbePath(r.subject.path) && anonymous(r.original)
	if z.wasSampled(r) || isScan || t.standing <= 0 {
		return false
	}
	return hasCredentialHeader(r.original.Header) || z.known.has(&r.subject, nil)
}

// shutsOutMembers reports whether r, which did not get its page, is a read that has worked with
// credentials and that has not worked since the change. After an expired session, a client signs
// in again, and the page works.
func (z *ZoneWatch) shutsOutMembers(r *watchedRequest, t testimony) bool {
	isMember := r.subject.reads() && hasCredentialHeader(r.original.Header)
	workedForMembers := z.known.has(&r.subject, func(k knownRequest) bool { return k.signedIn })
	return isMember && workedForMembers && !t.workedSince && !z.wasSampled(r)
}

// settleTime is how long the exchanges that began before a change can take, such as an upload in steps.
const settleTime = 10 * time.Second

// stillWorks reports whether a request in the path group of r has succeeded with the change. The successes
// just after the switch count only briefly, because they can depend on an earlier response.
func (z *ZoneWatch) stillWorks(r *watchedRequest) bool {
	g := z.ledgerOf(r.counts.name).groups[r.subject.group()]
	if g == nil || g.servedAt.IsZero() {
		return false
	}
	return g.servedAt.Sub(z.firstServed) > settleTime || r.start.Sub(g.servedAt) < settleTime
}

// wasSampled reports whether the path group of r has samples from before the change.
func (z *ZoneWatch) wasSampled(r *watchedRequest) bool {
	g := z.ledgerOf(r.counts.name).groups[r.subject.group()]
	return g != nil && g.before.volume > 0
}

func hasCredentialHeader(h http.Header) bool {
	return h["Authorization"] != nil || slices.ContainsFunc(h["Cookie"], hasSession)
}

// rejectsKnown reports whether the origin's 4xx is for a request that has worked, and is not the
// client's own doing.
func (z *ZoneWatch) rejectsKnown(r *watchedRequest, status int, t testimony) bool {
	s := &r.subject
	switch {
	case status == http.StatusTooManyRequests, !z.known.has(s, nil):
		return false
	case s.reads() && ScriptOrStyle(s.path):
		return false // open tabs still ask for the scripts of an earlier release
	case s.reads() && anonymous(r.original):
		// The node verifies these requests with the previous configuration, if it may repeat them.
		// A group with samples has a baseline.
		return !t.workedSince && !z.wasSampled(r)
	case s.reads():
		return z.shutsOutMembers(r, t)
	case t.standing <= 0:
		return false
	case status == http.StatusRequestEntityTooLarge:
		size := r.original.ContentLength
		return size > 0 && z.known.has(s, func(k knownRequest) bool { return size <= k.bodySize })
	case status == http.StatusPreconditionFailed:
		// A weak tag never matches (RFC 9110 §13.1.1), so the server that issued it has broken every update.
		return t.wrote && strings.HasPrefix(r.original.Header.Get("If-Match"), "W/")
	case status == http.StatusNotFound && t.issued == pathHash(s.path):
		return true // the origin has just sent this client there
	case z.stillWorks(r):
		return false
	}
	// A wrong password or form explains other statuses, unless the client's earlier writes have succeeded.
	return status == http.StatusNotFound || status == http.StatusMethodNotAllowed || t.wrote
}
