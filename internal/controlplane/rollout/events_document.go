package rollout

import (
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// EventDocument is a RolloutEvent as it is stored and sent.
type EventDocument struct {
	RolloutEvent `json:",inline"`
	// Text describes the event for a chat service, in Slack's format.
	Text     string         `json:"text,omitempty"`
	Problems []EventProblem `json:"problems,omitempty"`
}

// EventProblem is a problem or warning in an event.
type EventProblem struct {
	ID       string    `json:"id"`   // the same at its start and its end
	Zone     string    `json:"zone"` // empty for the problem of a node
	Code     string    `json:"code"`
	Severity string    `json:"severity"`
	Summary  string    `json:"summary"`
	Fix      string    `json:"fix"`
	Since    time.Time `json:"since,omitzero"`
}

// DocumentOf returns the document of e.
func DocumentOf(e RolloutEvent) EventDocument {
	return EventDocument{RolloutEvent: e, Text: textOf(&e), Problems: model.Given(e.problems, nil)}
}

// Event is the inverse of DocumentOf.
func (d EventDocument) Event() RolloutEvent {
	if len(d.Problems) > 0 {
		d.problems = &d.Problems
	}
	return d.RolloutEvent
}

// slackEscapes disarms links and mentions, because tenants and origins choose parts of the text.
var slackEscapes = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

var eventPhrases = map[string]string{
	"rollout.confirmed":       "is live",
	"rollout.committed":       "is live",
	"rollout.reverted":        "failed its trial, and is not live",
	"rollout.aborted":         "was aborted, and is not live",
	"rollout.rolled_back":     "was rolled back",
	"rollout.rollback_failed": "does harm, and could not be rolled back",
	"change.failing":          "is live, but requests are failing",
}

// textOf returns EventDocument.Text.
func textOf(e *RolloutEvent) string {
	phrase, isAboutVersion := eventPhrases[e.Type]
	if !isAboutVersion {
		return slackEscapes.Replace(e.Data.Reason)
	}
	text := fmt.Sprintf("Version %d", e.Data.Version)
	if e.Data.Message != "" {
		text += " (" + e.Data.Message + ")"
	}
	if e.Data.ProposedBy != "" {
		text += " by " + e.Data.ProposedBy
	}
	text += " " + phrase
	if e.Data.Reason != "" {
		text += ": " + e.Data.Reason
	}
	return slackEscapes.Replace(text)
}
