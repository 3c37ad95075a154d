package traffic

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// Of the changes that handle a request differently, the newest that can cause its symptom is blamed.
//
// Suppose that v4 moves a pool to a new origin, v5 shortens a timeout and v6 limits its requests. The
// node's own 503 counts against v6, its 504 against v5, and any other failure against v4. Without v4, none
// explains a 500, so it is blamed on none.

// SymptomOf classifies a response that may be the node's own.
func SymptomOf(status int) settings.Symptom {
	switch status {
	case http.StatusRequestTimeout:
		return settings.Stalled
	case http.StatusRequestEntityTooLarge:
		return settings.TooLarge
	case http.StatusServiceUnavailable:
		return settings.Unavailable
	case http.StatusGatewayTimeout:
		return settings.TimedOut
	}
	return settings.OtherFailure
}

// symptom classifies a request that has ended. It returns zero for a prompt success.
func (v *Visit) symptom(status int) settings.Symptom {
	responded := v.waited != 0
	switch {
	case v.TimedOut:
		return settings.TimedOut
	case v.looped, status == http.StatusUnauthorized, status == http.StatusForbidden:
		return settings.SignedOut
	case classOf(status, v.local) == succeeded && stepsReached(v.waited) <= 1:
		return 0
	case responded:
		return settings.OtherFailure
	}
	return SymptomOf(status)
}

// attribute decides which changes count a request with the symptom. A success counts for all. A
// failure that none explains counts too, so that no verdict is healthy, but it is not blamed.
func (v *Visit) attribute(symptom settings.Symptom, c class) {
	explains := func(w *watchedRequest) bool { return w.causes.Any(symptom) }
	explained, claimed := slices.ContainsFunc(v.watched, explains), false
	for _, w := range v.watched {
		unexplained := w.causes != 0 && !explains(w)
		yields := claimed && !w.zone.watch.warns.Load()
		excused := yields || (explained && unexplained)
		if symptom == 0 { // the response may still be unusable
			unexplained = w.causes != 0 && !w.causes.Any(settings.OtherFailure)
		}
		if excused != w.excused || unexplained != w.unexplained {
			w.update(func() { w.excused, w.unexplained = excused, unexplained })
		}
		if symptom != 0 && !excused && w.claims(c) {
			claimed = true
		}
	}
}

// mayBeBlamed reports whether the change handles the request differently, and can cause its outcome.
func (w *watchedRequest) mayBeBlamed() bool { return w.changed && !w.unexplained }

// sharedFailure is a kind of failure of a host that also occurs without the watched change.
type sharedFailure struct {
	host   string
	signal evidence.Signal
}

// ShareBlame records that one kind of failure also occurs without the change of w, until the given
// time. That change then stays, but an earlier one may be the cause, so older watches count the failure
// too. Warnings do not name the change for the server errors among the previous view's replies.
func ShareBlame(w *Watch, s *evidence.TrafficSubject, signal evidence.Signal, replies []Reply, until time.Time) {
	z := w.named[s.Zone]
	z.shared.Store(sharedFailure{s.Host, signal}, until)
	z.hasShared.Store(true)
	for _, r := range replies {
		// An old origin that is switched off says nothing about the cause.
		if r.Status >= http.StatusInternalServerError && r.Failure == nil {
			w.recorder.state(z.After).clear(w.generation.Load(), hostStatus{countedName(s), r.Status}, until)
		}
	}
}

// claimsAll reports whether the watch keeps the request from older ones, whatever its outcome.
func (w *watchedRequest) claimsAll() bool {
	return w.causes == settings.AnySymptom && !w.zone.released.Load() && !w.zone.hasShared.Load()
}

// claims reports whether the watch keeps a request that has failed in this way from older ones.
func (w *watchedRequest) claims(c class) bool {
	if w.causes == 0 || w.zone.released.Load() {
		return false
	}
	host := cmp.Or(w.counts.name, "*."+w.zone.Name())
	until, isShared := w.zone.shared.Load(sharedFailure{host, signalOfClass[c]})
	return !isShared || w.start.After(until.(time.Time))
}

var signalOfClass = map[class]evidence.Signal{
	succeeded: evidence.Latency, redirected: evidence.OriginRedirects, abandoned: evidence.Abandoned,
	clientError: evidence.ClientErrors, notFound: evidence.ClientErrors, serverError: evidence.ServerErrors,
}

// isCounted reports whether the watch counts the request, as no other change is responsible for it.
func (w *watchedRequest) isCounted() bool { return !w.ignored && !w.excused }
