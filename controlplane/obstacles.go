package controlplane

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// Disk describes the storage of the database.
type Disk interface {
	// Failed reports whether a write of this process has returned dberr.ErrDisk since the last
	// successful Probe.
	Failed() bool
	// Probe writes some data, and deletes it.
	Probe(ctx context.Context) error
}

// diskProbeInterval is how often a failed disk is tried again.
const diskProbeInterval = 2 * time.Second

// Obstacles returns the known reasons why this process cannot publish, although it can serve nodes.
// They may be shown without authentication.
func (p *Plane) Obstacles() (found []model.Problem) {
	if p.disk.Failed() {
		found = append(found, model.Problem{
			Object: "database", Code: "database_disk_failed", Message: dberr.ErrDisk.Error() + "; free some space on it, or repair it",
		})
	}
	if p.live.State.AwaitsRecovery() {
		found = append(found, model.Problem{Object: "database", Code: string(problem.HistoryLost), Message: live.LossAdvice})
	} else if p.live.State.Restore.Holding() {
		found = append(found, model.Problem{Object: "database", Code: live.CodeUnreported, Message: live.ErrUnreported.Error()})
	}
	if p.live.Keys.CheckTrusted() != nil {
		found = append(found, model.Problem{
			Object: "signing key", Code: "key_mismatch",
			Message: "GUARDYN_CONFIG_SIGNING_KEY matches none of the keys in GUARDYN_CONFIG_PUBLIC_KEYS",
		})
	}
	return found
}

// NoticeRestore finds out whether the database was restored. A rollout's decisions cannot read the
// database, so call it before the coordinator starts.
func (p *Plane) NoticeRestore(ctx context.Context) error { return p.live.State.Restore.Update(ctx) }

// watchDisk notices the repair of a failed disk, until ctx is done.
func (p *Plane) watchDisk(ctx context.Context) {
	for idle.Sleep(ctx, diskProbeInterval) {
		if p.disk.Failed() && p.disk.Probe(ctx) == nil {
			p.log.Info("the database's disk accepts writes again")
		}
	}
}
