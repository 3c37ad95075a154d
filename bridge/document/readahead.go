package document

import (
	"slices"
)

// This file decides which MQTT sessions announce a large window. Package mqtt explains why they do.

// ReadAheadWindow covers two minutes at 250 messages a second. It leaves half of the packet identifiers free,
// because Mosquitto also assigns them to queued messages.
const ReadAheadWindow = 30_000

// ReadsAhead reports whether a session reads ahead. reading holds the routes that read from it, and
// isTarget reports whether it also publishes. A session without routes, such as a probe's, may pass nil.
func ReadsAhead(s Session, reading []Route, isTarget func() bool) bool {
	if s.Protocol == MQTT311 {
		return false // only the broker sets the window
	}
	hasDefault := func(r Route) bool { return r.InFlight == DefaultInFlight }
	if !slices.ContainsFunc(reading, hasDefault) {
		return false
	}
	// Only a durable session gets discarded messages again.
	return s.Durable() || !isTarget()
}
