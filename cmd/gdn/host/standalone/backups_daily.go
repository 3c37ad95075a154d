package standalone

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/disk"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

const (
	backupInterval = 24 * time.Hour
	// backupCheck is the time until the first look for a due backup, and between later ones.
	backupCheck = 10 * time.Minute
	// backupRetry follows a failed backup, which may have read the whole database.
	backupRetry = time.Hour
)

// dailyBackups takes a backup whenever the last one is a day old.
type dailyBackups struct {
	*Backups
	log     *slog.Logger
	failure atomic.Pointer[error] // of the last attempt
}

// run takes backups until ctx is done.
func (d *dailyBackups) run(ctx context.Context) {
	if d.dir == "" {
		return
	}
	d.checkDirectory()
	for pause := backupCheck; wait.Sleep(ctx, pause); {
		pause = backupCheck
		if time.Since(d.describe().Last) < backupInterval {
			d.checkDirectory()
			continue
		}
		a, err := d.take(ctx, 0)
		if ctx.Err() != nil {
			return
		}
		d.failure.Store(&err)
		if err != nil {
			d.log.Error("the daily backup failed; will retry", "error", err, "fix", problem.BackupFailing.Fix())
			pause = backupRetry
			continue
		}
		d.log.Info("took the daily backup", "archive", a.Path)
	}
}

// checkDirectory finds a wrong setting or a full disk before a backup is due.
func (d *dailyBackups) checkDirectory() {
	d.working.Lock()
	defer d.working.Unlock()
	err := d.prepare()
	_ = os.Remove(d.workDir()) // it is empty or missing
	d.failure.Store(&err)
}

func (d *dailyBackups) describe() controlplane.Backups {
	state := controlplane.Backups{Directory: d.dir, SameDisk: disk.Same(d.dir, d.data)}
	all, _ := d.list() // the next backup reports that error
	// A date from a wrong clock must not suspend the backups until then.
	counts := func(a Archive) bool { return !a.At.After(time.Now()) && !d.hasRetiredKey(a) }
	if i := slices.IndexFunc(all, counts); i >= 0 {
		state.Last = all[i].At
	}
	return state
}

// warnings implements alert.WarningSource.
func (d *dailyBackups) warnings(context.Context) ([]model.Problem, error) {
	failure := model.Given(d.failure.Load(), nil)
	if failure == nil {
		return nil, nil
	}
	return []model.Problem{{Code: string(problem.BackupFailing), Message: "the server cannot take its daily backup: " + failure.Error()}}, nil
}
