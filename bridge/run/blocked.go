package run

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
)

// markBlocked degrades the routes that wait behind another. MQTT acknowledges in order (MQTT 5.0
// §4.6), so one unconfirmed message stops its whole session as soon as the window is full. statuses
// has the order of routes.
func markBlocked(routes []document.Route, statuses []bridge.RouteStatus, sessions map[string]bridge.SessionStatus) {
	blockers := map[string]string{} // by source session
	for i, d := range routes {
		st := statuses[i]
		stuck := st.InFlight > 0 && destinationDown(d, sessions)
		if sessions[d.From.Session].Kind == document.MQTT && (stuck || st.Stalled > 0 || st.Held > 0) {
			blockers[d.From.Session] = d.ID
		}
	}
	for i, d := range routes {
		blocker, st := blockers[d.From.Session], &statuses[i]
		if blocker != "" && blocker != d.ID && st.Converged {
			st.Converged = false
			st.Detail = fmt.Sprintf("waits behind route %s, whose unconfirmed messages block session %s; "+
				"the broker drops what exceeds its queue", blocker, d.From.Session)
		}
	}
}

// destinationDown reports whether a session that the route sends to is not converged.
func destinationDown(d document.Route, sessions map[string]bridge.SessionStatus) bool {
	for _, id := range []string{d.To.Session, d.DeadLetter.Session} {
		if s, used := sessions[id]; used && !s.Converged {
			return true
		}
	}
	return false
}
