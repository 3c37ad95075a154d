package traffic

import (
	"net/http"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
)

// Of the changes that handle a request differently, the newest that can cause its symptom is blamed.
//
// Suppose that v4 moves a pool to a new origin, v5 shortens a timeout and v6 limits its requests. The
// node's own 503 counts against v6, its 504 against v5, and any other failure against v4. Without v4, none
// explains a 500, which then counts against the newest.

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
	case v.looped, status == http.StatusUnauthorized, status == http.StatusForbidden:
		return settings.SignedOut
	case classOf(status, v.local) == succeeded && stepsReached(v.waited) <= 1:
		return 0
	case responded:
		return settings.OtherFailure
	}
	return SymptomOf(status)
}

// attribute decides which changes count a request with the symptom. A success counts for all.
func (v *Visit) attribute(symptom settings.Symptom) {
	if len(v.watched) < 2 {
		return
	}
	explains := func(w *watchedRequest) bool { return w.causes.Any(symptom) }
	explained, claimed := slices.ContainsFunc(v.watched, explains), false
	for _, w := range v.watched {
		excused := claimed || (w.causes != 0 && explained && !explains(w))
		if excused != w.excused {
			w.update(func() { w.excused = excused })
		}
		if symptom != 0 && w.causes != 0 && !excused && !w.zone.released.Load() {
			claimed = true
		}
	}
}

// isCounted reports whether the watch counts the request, as no other change is responsible for it.
func (w *watchedRequest) isCounted() bool { return !w.ignored && !w.excused }
