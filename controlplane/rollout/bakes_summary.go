package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// bakeSummary is what the status shows of the bakes, by zone. It is immutable.
type bakeSummary struct {
	warnings    map[zone.ID]model.Problem
	regressions map[zone.ID][]problem.Regression
	running     map[zone.ID][]RunningBake // oldest first
}

// summarize replaces b.summary. open has the newest observation first.
func (b *Bakes) summarize(open []Observation) {
	sum := &bakeSummary{map[zone.ID]model.Problem{}, map[zone.ID][]problem.Regression{}, map[zone.ID][]RunningBake{}}
	for _, o := range slices.Backward(open) {
		state := b.cache[o.ID]
		if state == nil {
			continue
		}
		state.addWarningsTo(sum.warnings)
		for id, share := range state.harm.Zones {
			sum.regressions[zone.ID(id)] = append(sum.regressions[zone.ID(id)], share.Regressions...)
		}
		for id, running := range state.running {
			sum.running[id] = append(sum.running[id], running)
		}
	}
	b.summary.Store(sum)
}

// describe sets s.running and s.harm.
func (s *bake) describe(o *observed, epoch uint64) {
	status := o.stored.Bake
	s.running = map[zone.ID]RunningBake{}
	for _, name := range s.watched(status) {
		running := RunningBake{Version: o.rollout.Version, Until: status.Until}
		if !s.ofUndo {
			running.RollbackUntil = o.rollbackEnd(&o.stored, name)
		}
		for _, z := range s.zones[name] {
			s.running[z.id] = running
		}
	}
	s.harm = problem.Report{}
	for _, w := range status.Warnings {
		r := problem.Regression{Host: w.Host, Group: w.Example, Cause: w.Protection, OnlyStrangers: w.OnlyStrangers, Since: w.Since}
		r.Swaps[0] = problem.Swap{Epoch: epoch, From: o.rollout.Generation - 1, To: o.rollout.Generation}
		for _, z := range s.zones[w.Zone] {
			s.harm.AddRegression(string(z.id), problem.FoundByBake(r, w.Message))
		}
	}
}

// OnHarm passes the warnings of a bake to f whenever it is evaluated. Call it before Run.
func (b *Bakes) OnHarm(f func(context.Context, *problem.Report) error) { b.announce = f }

// Regressions returns the harm that bakes do not roll back. The caller must not modify it.
func (b *Bakes) Regressions() map[zone.ID][]problem.Regression { return b.summary.Load().regressions }

// WarningsOf reports a bake that does not fully protect the zone, until its period ends.
func (b *Bakes) WarningsOf(id zone.ID) []model.Problem {
	if w, ok := b.summary.Load().warnings[id]; ok {
		return []model.Problem{w}
	}
	return nil
}

// Running returns the bake that can roll a zone back for longest, or else its newest, or the zero value.
func (b *Bakes) Running(id zone.ID) (found RunningBake) {
	for _, running := range b.summary.Load().running[id] {
		if b.clock.DatabaseNow().After(running.RollbackUntil) {
			running.RollbackUntil = time.Time{}
		}
		if !running.RollbackUntil.Before(found.RollbackUntil) {
			found = running
		}
	}
	return found
}
