package run

import (
	"context"

	"github.com/guardyn-edge/guardyn/bridge/clientconn"
	"github.com/guardyn-edge/guardyn/bridge/session"
)

// SetSessions replaces the constructor of sessions, so that a test can run in virtual time.
func (r *Runner) SetSessions(f func(session.Config) (session.Session, error)) { r.newSession = f }

// SetProbes replaces the temporary connections in the same way.
func (r *Runner) SetProbes(try func(context.Context, session.Config, clientconn.ProbeDepth) error,
	listen func(context.Context, session.Config, []string, func(*session.Message)) error,
) {
	r.probe, r.listen = try, listen
}

// SetBudget replaces the result of processBudget.
func (r *Runner) SetBudget(bytes int) { r.budget = bytes }
