package describe

import "github.com/guardyn-edge/guardyn/api/client"

// EntryState returns the state of a timeline entry. Every entry that has reached the nodes is live.
func EntryState(e *client.TimelineEntry) string {
	// Only a change is ever served. Other entries end as published.
	isLive := e.State == client.ChangeServed || (e.Change == nil && e.State == client.ChangePublished)
	switch {
	case e.Undone:
		return "undone"
	case isLive:
		return "live"
	}
	return e.State
}
