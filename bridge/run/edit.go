package run

import (
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/topic"
)

// fullMargin is a health_margin of 100%, which accepts every finding about a route.
const fullMargin = 100 * 100

// An edit is a route that a change starts or restarts, beside the one that it replaces.
type edit struct {
	old, next           *document.Document
	was, is             document.Route // was is zero for a new route
	wasSource, isSource document.Session
	accepted            impact.Set // for the whole change
}

// editsOf returns the edits from old to next. Beyond successors, a removed and an added route with the same
// sessions and to.topic count as one, so that a new name does not hide a typo in from.topic.
func editsOf(old, next *document.Document, accepted impact.Set) (all []edit) {
	change := document.Compare(old, next)
	replaced := successors(old, next, change)
	predecessors := map[string]document.Route{}
	var removed []document.Route
	for _, was := range old.Routes {
		if is := replaced[was.ID]; is != nil {
			predecessors[is.ID] = was
		} else if slices.Contains(change.Routes.Stop, was.ID) {
			removed = append(removed, was)
		}
	}
	for _, id := range slices.Concat(change.Routes.Restart, change.Routes.Start) {
		e := edit{old: old, next: next, was: predecessors[id], accepted: accepted}
		e.is, _ = next.Route(id)
		i := slices.IndexFunc(removed, func(was document.Route) bool {
			sameSessions := was.From.Session == e.is.From.Session && was.To.Session == e.is.To.Session
			return sameSessions && was.To.Topic.String() == e.is.To.Topic.String()
		})
		if e.isNew() && i >= 0 {
			e.was = removed[i]
			removed = slices.Delete(removed, i, i+1)
		}
		e.wasSource, _ = old.Session(e.was.From.Session)
		e.isSource, _ = next.Session(e.is.From.Session)
		all = append(all, e)
	}
	return all
}

func (e edit) isNew() bool { return e.was.ID == "" }

// consents reports whether the document states that the route may forward nothing.
func (e edit) consents() bool { return e.is.HealthMargin == fullMargin || switchedOff(e.is) }

// accepts reports whether the operator or the document consents to a finding about the route.
func (e edit) accepts(kind impact.Kind) bool { return e.consents() || e.accepted.Has(kind, e.is.ID) }

func switchedOff(r document.Route) bool { return r.Filter != nil && r.Filter.String() == "false" }

// altersRoute reports whether the route's own settings change. It may restart only with a session, or
// because its consent is being removed.
func (e edit) altersRoute() bool {
	e.was.HealthMargin = e.is.HealthMargin
	return e.isNew() || !sameRoute(e.next.Sessions, e.was, e.is)
}

// sameBroker reports whether both versions read from one place, so that their topics are comparable.
func (e edit) sameBroker() bool {
	return e.wasSource.Kind == e.isSource.Kind && e.wasSource.Endpoint() == e.isSource.Endpoint()
}

// keepsTopics reports whether the new from.topic is known to be no mistake: it keeps a recent topic,
// or the change gives the old topics to another route.
func (e edit) keepsTopics(recent map[string]time.Duration) bool {
	sameTopic := e.was.From.Topic.String() == e.is.From.Topic.String()
	if sameTopic || (e.sameBroker() && len(topicsOf(recent, e.was, e.is)) > 0) {
		return true
	}
	unchanged, _ := topic.ParseTemplate("{topic}", 0)
	return slices.ContainsFunc(e.next.Routes, func(other document.Route) bool {
		if other.ID == e.is.ID || other.From.Session != e.was.From.Session || !unchanged.Feeds(e.was.From.Topic, other.From.Topic) {
			return false
		}
		before, _ := e.old.Route(other.ID)
		return !sameSource(before, other)
	})
}

// leavesGap reports whether a durable source is replaced in place by a session that the broker does not
// know. The old subscription then ends before the new one begins. A change to clean_start: true does not
// count, because it accepts such a gap at every connection.
func (e edit) leavesGap() bool {
	was, is := e.wasSource, e.isSource
	sameClient := is.Kind == document.MQTT && is.ClientID == was.ClientID
	return was.Durable() && was.ID == is.ID && !sameClient
}
