// Package status reports whether saved zones are valid, published and served.
package status

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/autopublish"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store names workspaces.
type Store interface {
	WorkspaceByID(ctx context.Context, id string) (model.Workspace, error)
}

// QueueReader reads the queue's changes.
type QueueReader interface {
	rollout.ChangeReader
	Summary(ctx context.Context) (change.Summary, error)
	Backlog(ctx context.Context) (*change.Backlog, error)
	// ZonesBetween returns the zones of a workspace, including deleted ones, that were changed on the
	// way from the common ancestor of two versions to either of them.
	ZonesBetween(ctx context.Context, workspace string, a, b uint64) ([]change.ZoneRef, error)
	// FailedUpdates returns each zone's last dynamic update that has failed or was reverted since a time.
	// An empty workspace selects all.
	FailedUpdates(ctx context.Context, workspace string, since time.Time) ([]*change.Change, error)

	// Outcomes counts the changes that this process has ended. No other process counts the same ones.
	// With an error, the latest of them may be missing.
	Outcomes(ctx context.Context) (map[change.Outcome]uint64, error)
}

// Config holds what a Status needs.
type Config struct {
	Store Store
	Queue QueueReader
	Clock *model.Clock

	Activations ActivationReader
	Regressions RegressionWarner
	Delegations DelegationReader
	Signs       SignStore
}

// RegressionWarner describes the requests that fail since a change.
type RegressionWarner interface {
	Warnings(
		ctx context.Context, reported map[zone.ID][]problem.Regression,
	) (warnings map[zone.ID][]model.Problem, failingHosts map[zone.ID][]string, _ error)
}

// New returns a Status. It does not access the store.
func New(c Config, a access.Services, f fleet.Services, r rollout.Services, builder *build.Builder, auto *autopublish.Publisher) *Status {
	return &Status{
		store: c.Store, queue: c.Queue, clock: c.Clock, resolver: a.Resolver, workspaces: a.Workspaces,
		presence: f.Presence, problems: f.Problems, rollouts: r.Rollouts, bakes: r.Bakes, builder: builder, auto: auto,
		activations: c.Activations, regressions: c.Regressions, delegations: c.Delegations, events: f.Events,
		signs: c.Signs, unknown: f.Unknown,
	}
}
