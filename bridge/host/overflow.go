package host

import (
	"cmp"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
)

// A failing trial can pause a source until the revert, and its broker must queue that pause. Suppose that
// a session took 250 messages a second since the vote, and then none for 5 seconds. With the time for the
// revert, about 2,000 wait at the broker. That exceeds the default queue_limit, so the result warns of it.
const (
	revertTime = 3 * time.Second
	// defaultQueueLimit applies to a session that states none.
	defaultQueueLimit = 1000
	// leastRatePeriod keeps a few messages just after the vote from counting as a high rate.
	leastRatePeriod = 250 * time.Millisecond
)

// inflow follows the messages that the routes have taken from one session since a vote.
type inflow struct {
	votedAt, latestAt time.Time
	atVote, latest    uint64
	perSecond         float64 // the highest mean since the vote
}

// inflows holds an inflow for each source session, by ID.
type inflows map[string]*inflow

// observe records the routes' counts. The first observation of a session counts as its vote.
func (all inflows) observe(running *document.Document, status bridge.Status, now time.Time) {
	if running == nil {
		return
	}
	taken := map[string]uint64{}
	for _, s := range status.Routes {
		route, _ := running.Route(s.ID)
		taken[route.From.Session] += s.Taken
	}
	for id, count := range taken {
		f := all[id]
		if f == nil || count < f.latest { // a removed route takes its count with it
			all[id] = &inflow{votedAt: now, latestAt: now, atVote: count, latest: count}
			continue
		}
		if count == f.latest {
			continue
		}
		f.latest, f.latestAt = count, now
		period := max(now.Sub(f.votedAt), leastRatePeriod)
		f.perSecond = max(f.perSecond, float64(count-f.atVote)/period.Seconds())
	}
}

// describeOverflow names a source whose queue may not last until a revert, or returns "".
func (all inflows) describeOverflow(running *document.Document, now time.Time) string {
	if running == nil {
		return ""
	}
	for _, s := range running.Sessions {
		f := all[s.ID]
		if f == nil || s.Kind != document.MQTT {
			continue
		}
		pause := now.Sub(f.latestAt) + revertTime
		if f.perSecond*pause.Seconds() >= float64(cmp.Or(s.QueueLimit, defaultQueueLimit)) {
			return fmt.Sprintf("the queue of session %s may overflow, which gdn bridge status reports within 15 seconds", s.ID)
		}
	}
	return ""
}
