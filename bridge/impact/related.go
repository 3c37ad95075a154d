package impact

import (
	"net/url"
	"slices"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// This file finds the sessions that a change can affect, so that its trial can ignore the others.

// RelatedSessions returns the IDs of the sessions of next that share a route or a broker with the change from old.
//
// For example, an edit of a route from plant to cloud concerns those two, and any other session at their
// brokers. It does not concern a NATS server from which an unchanged route also sends to cloud.
func RelatedSessions(old, next *document.Document) map[string]bool {
	change := document.Compare(old, next)
	touched := changed(change.Sessions)
	for _, id := range changed(change.Routes) {
		was, _ := old.Route(id)
		is, _ := next.Route(id)
		for _, r := range []document.Route{was, is} {
			touched = append(touched, r.From.Session, r.To.Session, r.DeadLetter.Session)
		}
	}
	servers := map[string]bool{}
	for _, s := range slices.Concat(old.Sessions, next.Sessions) {
		if slices.Contains(touched, s.ID) {
			servers[serverOf(s)] = true
		}
	}
	all := map[string]bool{}
	for _, s := range next.Sessions {
		all[s.ID] = servers[serverOf(s)]
	}
	return all
}

func changed(u document.Units) []string { return slices.Concat(u.Start, u.Restart, u.Stop) }

// serverOf returns the host and port of a session's broker, webhook or listener.
func serverOf(s document.Session) string {
	if u, err := url.Parse(s.URL); err == nil && u.Host != "" {
		return u.Host
	}
	return s.Listen
}
