// Package readahead decides which MQTT sessions announce a large window. Package mqtt explains why they do.
package readahead

import (
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// Window covers two minutes at 250 messages a second. It leaves half of the packet identifiers free,
// because Mosquitto also assigns them to queued messages.
const Window = 30_000

// Applies reports whether a session reads ahead. reading holds the routes that read from it, and
// isTarget reports whether it also publishes. A session without routes, such as a probe's, may pass nil.
func Applies(s document.Session, reading []document.Route, isTarget func() bool) bool {
	if s.Protocol == document.MQTT311 {
		return false // only the broker sets the window
	}
	hasDefault := func(r document.Route) bool { return r.InFlight == document.DefaultInFlight }
	if !slices.ContainsFunc(reading, hasDefault) {
		return false
	}
	// Only a durable session gets discarded messages again.
	return s.Durable() || !isTarget()
}
