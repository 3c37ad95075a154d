package issuer

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
)

const (
	// checkInterval separates the checks of a failing name. It triples after about a day.
	checkInterval = 15 * time.Second
	// maxChecks limits concurrent checks. One workspace may use half of them.
	maxChecks = 64
)

// watcher schedules the checks of whether failing names reach a node.
type watcher struct {
	checking  map[certstate.Key]string // the workspace of each check in flight
	checkedAt map[certstate.Key]time.Time
	checked   chan checkResult
}

type checkResult struct {
	certstate.Key
	certstate.Reach
}

func newWatcher() watcher {
	return watcher{checking: map[certstate.Key]string{}, checkedAt: map[certstate.Key]time.Time{}, checked: make(chan checkResult, maxChecks)}
}

// startChecks starts the checks that are due, the most overdue first.
func (t *term) startChecks(ctx context.Context, declared []certstate.Declaration, now time.Time) error {
	var due []certstate.Declaration
	for _, d := range declared {
		h := t.hosts[d.Key]
		if h == nil || d.Shadowed || !h.NeedsCheck() {
			continue
		}
		interval := checkInterval
		if h.Retry.Rejected > rejectionsPerDay {
			interval *= 3
		}
		if _, busy := t.checking[d.Key]; !busy && now.Sub(t.checkedAt[d.Key]) >= interval {
			due = append(due, d)
		}
	}
	if len(due) == 0 {
		return nil
	}
	nodes, err := t.cfg.Fleet.Nodes(ctx)
	if err != nil {
		return err
	}
	busy := map[string]int{}
	for _, workspace := range t.checking {
		busy[workspace]++
	}
	slices.SortStableFunc(due, func(a, b certstate.Declaration) int { return t.checkedAt[a.Key].Compare(t.checkedAt[b.Key]) })
	for _, d := range due {
		if len(t.checking) < maxChecks && busy[d.Workspace] < maxChecks/2 {
			busy[d.Workspace]++
			t.checking[d.Key], t.checkedAt[d.Key] = d.Workspace, now
			t.workers.Go(func() { t.checked <- checkResult{d.Key, t.checkReach(ctx, d, nodes)} })
		}
	}
	return nil
}

// observe applies a result, unless an attempt has taken over the host's state.
func (t *term) observe(ctx context.Context, c checkResult) error {
	delete(t.checking, c.Key)
	h := t.hosts[c.Key]
	if h == nil || t.running[c.Key] != nil || !h.NeedsCheck() || !h.Observe(c.Reach, t.cfg.Now()) {
		return nil
	}
	_, err := t.cfg.Store.Save(ctx, t.holder, certstate.Change{Host: *h})
	return err
}
