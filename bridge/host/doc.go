// Package host manages the configuration of one bridge member. It watches the configuration source
// and applies changes according to the deployment mode (see Rung).
//
// # Deployment modes
//
//	standalone   valid changes are applied while the process runs
//	refuse       changes require restarting the whole cohort
//	coordinated  live-safe changes roll out through the barrier; others are rejected
//	window       like coordinated, but changes that do not converge are reverted
//
// The first document that a process runs determines its mode, although a cohort can switch between
// coordinated and window. A coordinated member always runs the cohort's committed document. Its
// source only supplies proposals.
package host

import (
	"errors"

	"github.com/guardyn-edge/guardyn/bridge/document"
)

// Rung is a deployment mode, which determines how a bridge applies changes.
type Rung string

// Deployment modes. NoRung means that no document is running yet.
const (
	NoRung      Rung = ""
	Standalone  Rung = "standalone"
	Refuse      Rung = "refuse"
	Coordinated Rung = "coordinated"
	Window      Rung = "window"
)

// RungOf returns the deployment mode that d configures.
func RungOf(d *document.Document) Rung {
	switch {
	case d == nil:
		return NoRung
	case d.Bridge.Mode != document.Clustered:
		return Standalone
	case d.Bridge.Cluster.Rollout != document.Coordinated:
		return Refuse
	case d.Bridge.Cluster.ConfirmWindow == 0:
		return Coordinated
	}
	return Window
}

// cohort reports whether r uses coordinated rollouts.
func (r Rung) cohort() bool { return r == Coordinated || r == Window }

// ErrReplace is returned by Run when the process must exit and be replaced. This happens when a
// clustered bridge's document is deleted from its source, or when the runner may not have stopped
// completely.
var ErrReplace = errors.New("this process must be restarted")

// Instructions for changes that require a restart.
const (
	standaloneMode = "a standalone bridge cannot join a cohort while running: stop it and start the cohort"
	replaceRefuse  = "to apply the change, stop every member and then start them all: each loads the " +
		"source's document at startup"
	replaceCoordinated = "to apply the change, leave it in the source, stop every member, and start all of them " +
		"with another --cohort"
)
