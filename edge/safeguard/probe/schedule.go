package probe

import (
	"context"
	"hash/crc32"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

// scheduledZones limits the zones whose scheduled checks run at once. Each runs one check at a time.
const scheduledZones = 32

// checksAreDue reports whether a zone's checks run in the minute of now. All nodes agree on that, so it
// does not matter which of them has the turn.
func checksAreDue(z *zone.Zone, now time.Time) bool {
	if len(z.Settings.Checks) == 0 || z.Settings.NoScheduledChecks {
		return false
	}
	minutes := max(int64(time.Duration(z.Settings.CheckInterval)/time.Minute), 1)
	offset := int64(crc32.ChecksumIEEE([]byte(z.ID)))
	return (now.Unix()/60+offset)%minutes == 0
}

// scheduleChecks runs the declared checks that are due, once a minute. Every node answers the DNS checks.
// Only those with a turn request URLs, so that a large fleet does not flood an origin.
func (m *Monitor) scheduleChecks(ctx context.Context) {
	var running errgroup.Group
	running.SetLimit(scheduledZones)
	var busy sync.Map // the zones whose last round has not ended
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			_ = running.Wait() // no task returns an error
			return
		case <-tick.C:
		}
		live, hasTurn := m.c.Live(), sync.OnceValue(func() bool { return m.takeTurn(ctx) })
		for _, z := range dueZones(live, m.c.Now()) {
			if _, isBusy := busy.LoadOrStore(z.Config.ID, true); isBusy {
				continue
			}
			running.Go(func() error {
				defer busy.Delete(z.Config.ID)
				for _, d := range m.backends.Node.DeclaredIn(live, z) {
					if ctx.Err() == nil && (d.Request == nil || hasTurn()) {
						m.reportCheck(ctx, z, &d)
					}
				}
				return nil
			})
		}
	}
}

// dueZones returns the zones whose checks are due. Workspaces take turns. live may be nil.
func dueZones(live *edge.View, now time.Time) (due []*edge.Zone) {
	if live == nil {
		return nil
	}
	live.Changed(nil, func(_, z *edge.Zone) {
		if checksAreDue(z.Config, now) {
			due = append(due, z)
		}
	})
	fair.Interleave(due, (*edge.Zone).Owner)
	return due
}

// takeTurn reports false without a control plane, because a failure could not be reported either.
func (m *Monitor) takeTurn(ctx context.Context) bool {
	if m.c.HTTP == "" && m.c.HTTPS == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	granted, err := m.c.TakeCheckTurn(ctx)
	return granted && err == nil
}
