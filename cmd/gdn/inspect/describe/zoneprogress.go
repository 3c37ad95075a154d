package describe

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// ZoneProgress describes z.Progress, which must not be nil.
func ZoneProgress(z client.ZoneState) (text string) {
	p := z.Progress
	switch {
	case p.State == "automatic":
		text = "Saved changes will be published automatically"
	case p.State == "review":
		text = "Saved changes wait for a review"
	case p.State == client.ChangeQueued:
		text = "A change is queued"
	case p.Stage == 0:
		text = "A change is on trial; nodes are checking it before they serve it"
	default:
		text = fmt.Sprintf("A change is on trial, in stage %d of %d", p.Stage, p.Stages)
	}
	if p.Reason != nil {
		text += ": " + p.Reason.Message
	}
	if !p.Saved && z.State != "live" {
		text += ". The zone's saved changes are not part of it"
	}
	return text + "."
}

// IsRegression reports whether a zone's warning is about requests that fail since a change.
func IsRegression(w client.Problem) bool { return w.Code == string(problem.FailingAfterChange) }
