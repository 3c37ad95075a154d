package host

import (
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// verb is the action to take after observing the source.
type verb string

// Actions.
const (
	stayIdle verb = "stay idle" // remain unready and report the reason
	create   verb = "create"    // save the initial document to the empty source
	activate verb = "activate"  // run the document, or the cohort's committed one
	resume   verb = "resume"    // run the committed document; the source is unusable
	stand    verb = "stand"     // the document is already running
	reload   verb = "reload"    // apply the change
	propose  verb = "propose"   // start a rollout if one is needed
	refuse   verb = "refuse"    // reject the document and keep the current one
	keep     verb = "keep"      // keep the current document and report degraded health
	quiesce  verb = "quiesce"   // stop intake, drain, and be idle
	leave    verb = "leave"     // stop intake, drain, and end the process
)

// situation is the host state that determines the action for an observation.
type situation struct {
	running *document.Document // nil if idle
	rung    Rung
	// remembers is true if this member has a confirmed document on disk.
	remembers bool
	// initial is true if this process has an initial document and has not run any document yet.
	initial bool
}

// judge chooses the action for an observation. valid is the source's document, or nil if it is
// missing or invalid.
func judge(s situation, state source.State, valid *document.Document) verb {
	if s.running == nil && !s.rung.cohort() {
		return judgeIdle(s, state, valid)
	}
	switch {
	case state == source.Missing && s.rung == Standalone:
		return quiesce
	case state == source.Missing:
		return leave
	case state == source.Failed:
		return keep
	case valid == nil:
		return refuse
	case s.rung.cohort():
		return propose
	case document.Same(s.running, valid):
		return stand
	case s.rung == Standalone && valid.Bridge.Mode == document.Standalone:
		return reload
	}
	return refuse
}

// judgeIdle chooses the action before the first activation, or after a standalone bridge's document
// was deleted.
func judgeIdle(s situation, state source.State, valid *document.Document) verb {
	switch {
	case state == source.Missing && s.initial:
		return create
	case state == source.Missing:
		// Do not resume from disk. Deleting the document means that nothing should run.
		return stayIdle
	case valid != nil:
		return activate
	case s.remembers:
		return resume
	}
	return stayIdle
}
