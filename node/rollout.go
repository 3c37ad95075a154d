package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// RolloutConfig configures a node's participation in coordinated rollouts. Store and Source are
// required.
type RolloutConfig struct {
	// Store is the cohort's store, accessed with the node's credentials.
	Store  barrier.Voter
	Source RolloutSource
	// Prober checks health during a trial. If it is nil, every trial is reported healthy, which is
	// suitable only for tests.
	Prober Prober
	Timing barrier.Timing // zero fields default to barrier.DefaultTiming
	// Clock is a monotonic clock. The default is the process's own.
	Clock func() time.Duration
}

// RunRollouts takes part in rollouts whenever the node is in the cohort. It returns nil when ctx is
// done, leaving the served snapshot in place. Call it after Boot and concurrently with Run.
//
// It checks cohort membership at startup, at the polling interval and after each installation. A
// node that leaves the cohort still finishes any trial in progress.
func (a *Agent) RunRollouts(ctx context.Context, cfg RolloutConfig) error {
	if cfg.Store == nil || cfg.Source == nil {
		return errors.New("node: Store and Source must both be set to take part in rollouts")
	}
	cfg.Timing.CallTimeout = cmp.Or(cfg.Timing.CallTimeout, barrier.DefaultTiming.CallTimeout)
	failures, heartbeat := 0, false
	for ctx.Err() == nil {
		self, err := cfg.Source.Self(ctx)
		if err == nil {
			heartbeat = self.Heartbeat
		}
		if err == nil && (self.Cohort || a.remembersTrial()) {
			if err = a.takePart(ctx, cfg, self); err == nil {
				failures = 0
				continue
			}
			a.log.Error("cannot take part in rollouts", "error", err)
		}
		if err != nil {
			failures++
			a.log.Debug("could not determine whether this node is in the cohort", "error", err)
		} else if failures > 0 {
			failures = 0
			signal(a.wake) // reconnected: catch up without finishing the poll's back-off
		}
		pause := a.cfg.Interval
		switch {
		case heartbeat:
		case failures > 0:
			pause = a.backoff(failures)
		default:
			pause = a.askAgain()
		}
		a.waitForNews(ctx, pause)
	}
	return nil
}

// askAgain returns the delay between membership checks for a node outside the cohort. Former
// members check more often than the many nodes that have never joined.
func (a *Agent) askAgain() time.Duration {
	a.work.Lock()
	defer a.work.Unlock()
	if a.state.tookPart() {
		return a.cfg.Interval
	}
	return max(a.cfg.Interval, a.cfg.Wait)
}

func (a *Agent) remembersTrial() bool {
	a.work.Lock()
	defer a.work.Unlock()
	return a.state.Rollout.Trial != nil
}

// waitForNews waits until pause elapses, a snapshot is installed or ctx is done.
func (a *Agent) waitForNews(ctx context.Context, pause time.Duration) {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-a.news:
	case <-timer.C:
	}
}

// idleCheck is the time between the membership checks of an idle member. Its reads of the barrier already
// show that it is present. A drain or a publication changes the row, and a removal makes the reads fail,
// so each of those ends the idleness.
const idleCheck = 30 * time.Second

// untroubled reports whether the node knows of no reason why it could be outdated.
func (a *Agent) untroubled() bool {
	s := a.Status()
	return s.Failures == 0 && s.LastError == nil
}

// takePart runs a barrier member until the node leaves the cohort or ctx is done. If another
// process with the same node identity supersedes this one, takePart idles until ctx is done so that
// the two do not compete.
func (a *Agent) takePart(ctx context.Context, cfg RolloutConfig, self nodeproto.Self) error {
	c := &cohort{a: a, cfg: cfg}
	a.work.Lock()
	running := a.running()
	a.work.Unlock()
	m, err := barrier.NewMember(ctx, barrier.MemberOptions{
		ID: barrier.MemberID(self.ID), Store: look{cfg.Store, c}, Artefacts: c, Host: diskReporter{c}, Slots: diskReporter{c}, Running: running,
		Timing: cfg.Timing, IdlePoll: nodeproto.DefaultInterval, Logger: a.log, Boot: barrier.BootID(a.boot), Clock: cfg.Clock,
	})
	if err != nil {
		return fmt.Errorf("rollouts: %w", err)
	}
	a.log.Info("joined the cohort", "member", self.ID)
	a.joined(m)
	defer a.joined(nil)
	run, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- m.Run(run) }()
	var trustedUntil time.Time // zero unless the last check found nothing wrong
	maySkipCheck := func() bool { return time.Now().Before(trustedUntil) && m.Idle() && a.untroubled() }
	for {
		next := time.After(a.cfg.Interval)
		if maySkipCheck() && a.cfg.Interval < idle.Beat { // only a built-in node's interval is so short
			next = idle.After(idle.Beat)
		}
		select {
		case err := <-ended:
			if err == nil {
				return nil
			}
			a.log.Error("stopped taking part in rollouts: another process is using this node's token", "error", err)
			<-ctx.Done()
			return nil
		case <-next:
		}
		if maySkipCheck() {
			continue
		}
		now, err := cfg.Source.Self(ctx)
		trustedUntil = time.Time{}
		if err == nil && now.Outdated == "" {
			trustedUntil = time.Now().Add(idleCheck)
		}
		if err != nil || (now.Cohort && now.ID == self.ID) || a.remembersTrial() {
			continue
		}
		stop()
		<-ended
		a.log.Info("left the cohort", "member", self.ID)
		return nil
	}
}

func (a *Agent) joined(m *barrier.Member) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.member = m
}
