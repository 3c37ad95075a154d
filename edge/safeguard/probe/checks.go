package probe

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

const (
	// checkDelay is how often the node looks for a new live view.
	checkDelay = 2 * time.Second
	// concurrentChecks limits the declared checks that run outside trials.
	concurrentChecks = 8
)

// planCheck makes p run a declared check, unless the change cannot affect it or it already fails.
func (s *session) planCheck(ctx context.Context, p *recurring, d *runner.Declared, c traffic.Change, affected bool, baselines *sync.WaitGroup) {
	if !affected {
		p.passed = true
		return
	}
	p.applies = unamended
	p.ask = func(ctx context.Context) error {
		if err := s.m.listeners().Run(ctx, d).Failure; err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		return nil
	}
	if d.Request != nil {
		p.host, p.requests = d.Request.Host, []traffic.Request{*d.Request}
		p.applies = func(live *edge.Zone, _ bool) bool {
			return live.Config.Settings.Checks[d.Label] == d.Check
		}
	}
	if !d.UnchangedBy(c) {
		return
	}
	p.failsWithout = func(ctx context.Context) bool {
		if d.Request == nil || !s.mayRepeat(p.host) {
			return false
		}
		ctx, cancel := context.WithTimeout(ctx, repeatTimeout)
		defer cancel()
		old := runner.InProcess(s.m.backends.Node, s.m.c.Traffic, s.watch.Before, nil)
		return old.Run(ctx, d).Failure != nil
	}
	askUnchanged := func(ctx context.Context) error { return s.unchanged(p.host).Run(ctx, d).Failure }
	baselines.Go(func() {
		if err := s.m.baseline(ctx, askUnchanged); err != nil && ctx.Err() == nil {
			p.ask, p.passed = nil, true
		} else if err != nil {
			p.slow, p.passed = true, true
		}
	})
}

// watchChecks runs each declared check at the start and after every change that can affect it, however
// that was published. One that fails is a problem until it passes or is edited.
func (m *Monitor) watchChecks(ctx context.Context) {
	var running errgroup.Group
	running.SetLimit(concurrentChecks)
	var checked *edge.View
	for idle.Sleep(ctx, checkDelay) {
		live := m.c.Live()
		if live == checked {
			continue
		}
		live.Changed(checked, func(was, now *edge.Zone) {
			if now == nil || len(now.Config.Settings.Checks) == 0 {
				return
			}
			change := traffic.Change{Before: was, After: now}
			handling := sync.OnceValue(func() *traffic.Handling { return traffic.HandlingOf(change) })
			for _, d := range m.backends.Node.DeclaredIn(live, now) {
				if d.AffectedBy(change, handling) {
					running.Go(func() error {
						m.reportCheck(ctx, now, &d)
						return nil
					})
				}
			}
		})
		checked = live
	}
	_ = running.Wait() // no task returns an error
}

func (m *Monitor) reportCheck(ctx context.Context, z *edge.Zone, d *runner.Declared) {
	// These must not keep z alive.
	id, host := z.Config.ID, d.Host().String()
	declaring := func() *edge.Zone {
		z := m.c.Live().ZoneFor(host)
		if z == nil || z.Config.ID != id || z.Config.Settings.Checks[d.Label] != d.Check {
			return nil
		}
		return z
	}
	run := func(ctx context.Context) error {
		view, z := m.c.Live(), declaring()
		if z == nil || (z.Config.Settings.NoCompare && d.Request != nil && replay.ContactsServer(view, d.Request)) {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, repeatTimeout)
		defer cancel()
		return runner.InProcess(m.backends.Node, m.c.Traffic, view, nil).Run(ctx, d).Failure
	}
	err := run(ctx)
	if err != nil && wait.Sleep(ctx, recheck) { // a single failure may be a restart of the origin
		err = run(ctx)
	}
	object := problem.Object{Kind: problem.Check, Name: d.Label}
	if err == nil {
		m.c.Problems.Succeeded(string(id), object)
	} else if ctx.Err() == nil {
		m.c.Problems.Failed(string(id), problem.Failure{
			Problem: problem.Problem{Object: object, Code: problem.CheckFailed, Cause: err.Error(), Host: host},
			Current: func() bool { return declaring() != nil }, Retry: run,
		})
	}
}
