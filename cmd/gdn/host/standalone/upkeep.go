package standalone

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
)

// upkeep is the background work that runs while the control plane does.
type upkeep struct {
	cancel    context.CancelFunc
	running   sync.WaitGroup
	downgrade chan struct{} // closed once one is requested
}

func startUpkeep(plane *controlplane.Plane, b *Backups, log *slog.Logger) *upkeep {
	ctx, cancel := context.WithCancel(context.Background())
	u := &upkeep{cancel: cancel, downgrade: make(chan struct{})}
	daily := &dailyBackups{Backups: b, log: log}
	plane.DescribeBackups(daily.describe)
	plane.Surveyor().AddSource(daily.warnings)
	u.running.Go(func() { daily.run(ctx) })
	u.running.Go(func() {
		for idle.Sleep(ctx, retryInterval) {
			if exists(filepath.Join(b.data, requestedDatabase)) {
				close(u.downgrade)
				return
			}
		}
	})
	return u
}

func (u *upkeep) stop() {
	u.cancel()
	u.running.Wait()
}
