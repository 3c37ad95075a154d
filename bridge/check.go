package bridge

import (
	"context"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
)

// Checker evaluates a change of a Runner's document by whether messages still flow. A cohort acts on its
// findings. A single bridge acts on those of Replay, and reports the others. Its methods may be called at
// any time.
type Checker interface {
	// Check evaluates d before it runs. It may open temporary connections, but sends no messages. It
	// leaves out what it has not found when ctx ends. The findings in accepted are not problems.
	Check(ctx context.Context, d *document.Document, purpose Purpose, accepted impact.Set) Findings

	// Replay returns only the problems that Check finds in recent messages. It opens no connection.
	Replay(ctx context.Context, d *document.Document, accepted impact.Set) []string

	// Observed returns the findings since the latest swap. During a trial they have only notes,
	// because Runner.Harm reports the problems.
	Observed() Findings
}

// Purpose is why a document is checked.
type Purpose int

// Purposes of a check.
const (
	ForChange Purpose = iota
	ForPlan           // like ForChange, but no broker receives a password or token
	ForUndo           // only addresses and credentials are tried
)

// Findings is the result of checking a change on one member.
type Findings struct {
	Problems []string `json:"problems,omitempty"` // evidence that the change loses or blocks messages
	Notes    []string `json:"notes,omitempty"`    // its other effects, and what could not be tested
	Pending  bool     `json:"pending,omitzero"`   // more may follow within seconds
}
