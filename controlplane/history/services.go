// Package history lists, compares and prunes versions, shows the plan of the saved zones, and loads
// published content back into them. It publishes nothing.
package history

import (
	"log/slog"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
)

// Config holds what this package needs.
type Config struct {
	Store     Store
	Versions  VersionIndex
	Retention RetentionStore
	Runs      RunReader
	Queue     rollout.ChangeReader
	Clock     *model.Clock
	Log       *slog.Logger
}

// Services holds the parts of this package that others use.
type Services struct {
	History     *History
	ZoneHistory *ZoneHistory
	Reviewer    *Reviewer
	Restorer    *Restorer
	Retention   *Retention
}

// New connects the parts of this package. It does not access the store.
func New(c Config, a access.Services, l live.Services, zones *edit.Zones, previews *rollout.Previews, builder *build.Builder) Services {
	var s Services
	s.Restorer = &Restorer{store: c.Store, audit: a.Audit, zones: zones}
	s.History = &History{store: c.Store, runs: c.Runs, index: c.Versions, clock: c.Clock, audit: a.Audit, workspaces: a.Workspaces}
	s.ZoneHistory = &ZoneHistory{
		store: c.Store, resolver: a.Resolver, state: l.State, versions: l.Versions, builder: builder, restorer: s.Restorer, queue: c.Queue,
	}
	s.Reviewer = &Reviewer{store: c.Store, versions: l.Versions, builder: builder, previews: previews, zoneHistory: s.ZoneHistory}
	s.Retention = &Retention{store: c.Retention, clock: c.Clock, log: c.Log, audit: a.Audit}
	return s
}
