package autopublish

import (
	"context"
	"log/slog"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// Store holds the settings and the claims of automatic publishing.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	// ListAudit lists the audit entries of a workspace, or all if ws is empty, newest first.
	ListAudit(ctx context.Context, ws string, p model.Page) ([]model.AuditEntry, error)
	// AutoPublishOverrides returns the modes other than "inherit", by workspace ID.
	AutoPublishOverrides(ctx context.Context) (map[string]string, error)
	SetAutoPublish(ctx context.Context, ws, mode string, a model.AuditEntry) error
	// ClaimAutoPublish succeeds unless this or a later generation has an unexpired claim.
	ClaimAutoPublish(ctx context.Context, generation uint64, now, until time.Time) (bool, error)
	// WithholdZones stores withheld attempts. Each replaces the previous one of its zone.
	WithholdZones(ctx context.Context, attempts []model.ZoneAttempt) error
}

// Config holds what a Publisher needs.
type Config struct {
	Store   Store
	Clock   *model.Clock
	Log     *slog.Logger
	Builder *build.Builder
	Queue   *publish.Queue
}

// New returns a Publisher that has seen no edits yet. It does not access the store.
func New(c Config, a access.Services, r rollout.Services) *Publisher {
	return &Publisher{
		store: c.Store, clock: c.Clock, log: c.Log, builder: c.Builder, queue: c.Queue,
		audit: a.Audit, workspaces: a.Workspaces, settings: r.Settings, rollouts: r.Rollouts, previews: r.Previews,
	}
}
