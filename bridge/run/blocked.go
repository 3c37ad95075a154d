package run

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/mqtt"
)

// lateAfter is how long a backlog may last before it degrades a route.
const lateAfter = 30 * time.Second

// secondSession is the remedy for a route that another's backlog disturbs.
const secondSession = "give the route a second session with another client_id"

// explainBacklog adds the delays that a route cannot see, because they lie in its sessions' connections.
func explainBacklog(st *bridge.RouteStatus, d document.Route, backlogs map[string]mqtt.Backlog) {
	isDelayed := st.Stalled > 0 || st.OldestAgeMillis >= lateAfter.Milliseconds()
	memoryFull := backlogs[d.From.Session].MemoryFull
	switch {
	case st.InFlight == 0:
	case isDelayed && backlogs[d.To.Session].DelaysResponses:
		st.Detail = fmt.Sprintf("its confirmations wait behind a backlog that session %s is downloading; %s", d.To.Session, secondSession)
	case st.Converged && memoryFull >= lateAfter: // with a small share, no message stays in the bridge for long
		st.Converged = false
		st.Detail = fmt.Sprintf("a backlog has filled the memory of session %s for %s, and the rest waits at its broker",
			d.From.Session, memoryFull.Round(time.Second))
	}
}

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
			st.Detail = fmt.Sprintf("waits behind route %s, whose backlog blocks session %s; "+
				"the broker drops what exceeds its queue, so %s", blocker, d.From.Session, secondSession)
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
