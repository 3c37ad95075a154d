package host

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// explainRevert returns the causes for which the trial of d was reverted, and then one remedy.
func explainRevert(d *document.Document, reason string, undo bool) string {
	cause := remedy.Remove(reason)
	if id := sourceThatMayOverflow(d); id != "" {
		cause += "; if session " + id + " is busy, its queue may have overflowed, which gdn bridge status reports within 15 seconds"
	}
	if undo {
		return remedy.Attach(cause, "to retry, run gdn bridge undo again")
	}
	_, advice := remedy.Cut(reason)
	advice = cmp.Or(advice, "to retry, save it again as a new version")
	// Health is degraded while the source holds the document, so the status also tells how to end that.
	return remedy.Attach(cause, advice) + "; to drop it, run gdn bridge undo"
}

// sourceThatMayOverflow returns an MQTT source that leaves the pause of a trial to a short queue at its
// broker, or "". The rate of messages cannot narrow that down, because a full window hides it.
func sourceThatMayOverflow(d *document.Document) string {
	for _, s := range d.Sessions {
		if s.Kind != document.MQTT || s.QueueLimit >= document.ReadAheadWindow {
			continue
		}
		reading := slices.DeleteFunc(slices.Clone(d.Routes), func(r document.Route) bool { return r.From.Session != s.ID })
		isTarget := func() bool {
			return slices.ContainsFunc(d.Routes, func(r document.Route) bool { return r.To.Session == s.ID })
		}
		if len(reading) > 0 && !document.ReadsAhead(s, reading, isTarget) {
			return s.ID
		}
	}
	return ""
}
