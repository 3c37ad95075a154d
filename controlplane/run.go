package controlplane

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/protocol/archive"
)

// ChangeStore is what Run needs from the database.
type ChangeStore interface {
	// Changes returns a channel that signals when Revisions may have changed. It includes changes
	// by other processes if the database supports that. Signals may be lost, late, spurious or
	// coalesced. The channel is closed once ctx is done and the listener has stopped.
	Changes(ctx context.Context) <-chan struct{}
	AdoptLive(ctx context.Context) error
}

// Run refreshes the in-memory state and writes node reports until ctx is done, then returns the
// result of a final flush. It logs and retries store errors while nodes continue to be served from
// memory. Call Run only once.
func (p *Plane) Run(ctx context.Context) error {
	defer p.live.Waiters.Stop()
	var observing sync.WaitGroup
	defer observing.Wait()
	observing.Go(func() { p.rollout.Bakes.Run(ctx) })
	observing.Go(func() { p.publish.Queue.Run(ctx) })
	observing.Go(func() { p.access.TokenUses.Run(ctx) })
	observing.Go(func() { p.fleet.Presence.Run(ctx) })
	observing.Go(func() { p.fleet.Traffic.Run(ctx) })
	if p.rollout.SendsEvents() {
		observing.Go(func() { p.alerter.Run(ctx) })
	}
	observing.Go(func() { p.watchDisk(ctx) })
	observing.Go(func() { p.trimEditedZones(ctx) })
	observing.Go(func() { p.fleet.Events.Run(ctx) })
	observing.Go(func() { p.history.Retention.Run(ctx) })
	observing.Go(func() { p.authority.Keeper.Run(ctx) })
	observing.Go(func() { p.observer.Run(ctx) })
	watchCtx, cancel := context.WithCancel(ctx)
	all := p.store.Changes(watchCtx)
	defer func() {
		cancel()
		for range all { // wait for the listener to stop
		}
	}()
	changes := all // nil once it is closed
	// On SQLite, this is the only source of rollout notifications.
	steps := p.cohort.Watch(watchCtx, barrier.TopicHead)
	if err := p.store.AdoptLive(ctx); err != nil && ctx.Err() == nil {
		p.log.Warn("could not record the live snapshot as the starting point for rollouts; the next publish will record it",
			"error", err)
	}
	tick := idle.After(p.refresh)
	revisions := revisionReader{state: p.live.State, reads: idle.FromContext(ctx).NewReader()}
	failing, resting := false, false
	p.refreshed.Store(new(time.Now()))
	for hinted := false; ; {
		err := p.follow(ctx, &revisions)
		if err == nil {
			p.refreshed.Store(new(time.Now()))
			p.publish.Queue.Wake()
			p.rollout.Bakes.Wake()
		}
		if !hinted {
			err = errors.Join(err, p.fleet.Reports.FlushDue(ctx), p.live.State.Restore.Follow(ctx))
			p.fleet.Presence.Listened(err == nil || errors.Is(err, archive.ErrDamaged), p.refresh)
		}
		switch {
		case err != nil && ctx.Err() == nil && !failing:
			problem := "the store is unavailable; serving nodes from memory"
			if errors.Is(err, archive.ErrDamaged) {
				problem = "cannot serve the live version until a node sends it back or an apply repairs it"
			}
			p.log.Error(problem, "error", err)
			failing = true
		case err == nil && failing:
			p.log.Info("the store is available again")
			p.live.State.DropCounterCaches()
			failing = false
		}
		// Not every commit comes with a notification, and none should wait for the longer interval.
		var committed <-chan struct{}
		if resting {
			committed = revisions.reads.Due()
		}
		select {
		case <-committed:
			tick, resting, hinted = idle.After(p.refresh), false, true
		case <-tick:
			interval := p.refreshInterval(ctx)
			tick, resting, hinted = idle.After(interval), interval > p.refresh, false
		case _, hinted = <-changes:
			if !hinted {
				changes = nil // ctx is done
			}
		case _, hinted = <-steps:
			if !hinted {
				steps = nil // ctx is done
			}
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), model.FlushTimeout)
			defer cancel()
			if err := p.fleet.Reports.Flush(last); err != nil {
				return fmt.Errorf("control: saving node status at shutdown: %w", err)
			}
			return nil
		}
	}
}

// refreshInterval returns the time until the next refresh if no notification arrives.
func (p *Plane) refreshInterval(ctx context.Context) time.Duration {
	nothingTimed := p.publish.Queue.Empty() && p.authority.Keeper.Idle()
	if nothingTimed && idle.FromContext(ctx).Alone() {
		return max(p.refresh, idle.Beat)
	}
	return p.refresh
}

// trimInterval separates the calls of EditedZones.Trim.
const trimInterval = 5 * time.Second

func (p *Plane) trimEditedZones(ctx context.Context) {
	for idle.Sleep(ctx, trimInterval) {
		if err := p.edited.Trim(ctx); err != nil && ctx.Err() == nil {
			p.log.Warn("could not trim the list of edited zones; plans are slower until it succeeds", "error", err)
		}
	}
}

// revisionReader reads the revisions unless the database is known to be unchanged.
type revisionReader struct {
	state *live.State
	reads *idle.Reader
	last  model.Revisions
}

func (r *revisionReader) read(ctx context.Context) (_ model.Revisions, err error) {
	if r.reads.Begin() {
		r.last, err = r.state.CheckedRevisions(ctx)
	}
	if err != nil {
		r.reads.Again()
	}
	return r.last, err
}

// follow refreshes any cached state that is older than the database's revisions.
func (p *Plane) follow(ctx context.Context, revisions *revisionReader) error {
	rev, err := revisions.read(ctx)
	if err != nil {
		return err
	}
	p.access.Auth.Follow(rev.Directory)
	p.fleet.Certificates.Follow(rev)
	p.authority.Keeper.Follow(rev)
	if err := p.fleet.PurgeLog.Follow(ctx, rev.Purges); err != nil {
		return err
	}
	return errors.Join(p.live.State.Follow(ctx, rev), p.access.Auth.LoadNodes(ctx), p.joining.Follow(ctx, rev.Directory))
}

// maxRefreshDelay is how long a refresh may be overdue before the service is not ready.
const maxRefreshDelay = 10 * time.Second

// ErrRefreshOverdue is returned by Ready if Run has stopped following the database.
var ErrRefreshOverdue = errors.New("the live configuration has not been refreshed from the database")

// Ready returns nil if the database responds and the live configuration in memory is current. It
// returns ErrHistoryLost, ErrRefreshOverdue or an error of the store otherwise.
func (p *Plane) Ready(ctx context.Context) error {
	rev, err := p.live.State.Revisions(ctx)
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}
	// Obstacles then also reports a loss that a node or another process has recorded.
	if _, err := p.live.State.CheckedPlatform(ctx); err != nil {
		return fmt.Errorf("store: %w", err)
	}
	if p.live.State.HistoryLost(rev.Epoch) {
		return live.ErrHistoryLost
	}
	if _, err := p.live.State.Current(ctx); err != nil {
		return err
	}
	if at := p.refreshed.Load(); at != nil && time.Since(*at) > p.refresh+maxRefreshDelay {
		return ErrRefreshOverdue
	}
	return nil
}
