package stranger

import (
	"fmt"
	"slices"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/node"
)

// An action reports whether it took effect. The product may refuse any of them.
type action func(*world, *tenant) bool

type step struct {
	name     string
	weight   int
	possible func(*world, *tenant) bool
	act      action
}

func always(*world, *tenant) bool            { return true }
func hasProtection(_ *world, z *tenant) bool { return len(z.removable()) > 0 }
func needsNoReview(_ *world, z *tenant) bool { return !z.reviewed }
func hasChange(_ *world, z *tenant) bool     { return len(z.changes) > 0 }
func isBaking(_ *world, z *tenant) bool      { return z.baking }
func hasHistory(w *world, _ *tenant) bool    { return len(w.history) > 1 }

func hasHold(w *world, _ *tenant) bool {
	return slices.ContainsFunc(w.nodes, func(n *edge) bool { return n.hold != nil })
}

// rareWeight is the weight up to which chance alone often leaves a step out of the sample.
const rareWeight = 2

var (
	edits = []step{
		{"password", 6, always, protect(auth, password, password, twoPasswords)},
		{"forward authentication", 2, always, protect(auth, forward, forward, lax)},
		{"public prefix", 1, always, protect(auth, public)},
		{"rule", 4, always, protect(rule, block, officeOnly, officeOnly, forward)},
		{"list", 2, always, protect(listed, on)},
		{"fixed error", 2, always, protect(fixedError, on)},
		{"rewrite", 1, always, protect(rewrite, on)},
		{"weaken", 10, hasProtection, (*world).weaken},
		{"move", 5, always, (*world).move},
		{"remove site", 1, always, (*world).removeSite},
		{"record", 1, always, (*world).editRecord},
		{"timeout", 1, always, (*world).editTimeout},
	}
	publications = []step{
		{"apply", 9, always, (*world).apply},
		{"direct apply", 7, needsNoReview, (*world).applyDirectly},
		{"request", 1, always, (*world).requestReview},
		{"publish request", 5, always, (*world).publishRequest},
		{"reject", 1, always, (*world).reject},
		{"discard", 1, always, (*world).discard},
		{"partial discard", 2, always, (*world).discardPart},
	}
	waysBack = []step{
		{"undo", 11, hasChange, (*world).undo},
		{"rollback", 2, hasHistory, (*world).rollBackZone},
		{"emergency rollback", 1, hasHistory, (*world).rollBackInEmergency},
		{"hold --undo", 6, hasHistory, (*world).holdChange},
		{"hold --version", 1, hasHistory, (*world).holdVersion},
		releaseStep,
	}
	releaseStep = step{"release", 4, hasHold, (*world).release}
	faults      = []step{
		{"failing origin", 8, isBaking, troubleOrigin(failing)},
		{"slow origin", 3, isBaking, troubleOrigin(slow)},
	}
	restarts = []step{
		{"node restart", 2, always, (*world).restartNodes},
		{"control plane restart", 1, always, (*world).restartControl},
	}
)

// These events are counted like steps.
const (
	consented      = "consent"
	bakeRolledBack = "rollback by a bake"
	lateNodes      = "publication beside late nodes"
	databaseOutage = "database outage"
	secondTenant   = "step of the second tenant"
)

// expectedEffects lists what must have happened in a sample of seeds.
func expectedEffects() []string {
	names := []string{consented, bakeRolledBack, lateNodes, databaseOutage, secondTenant, advisedUndoStep.name, nowStep.name}
	for _, s := range slices.Concat(edits, publications, waysBack, faults, restarts) {
		names = append(names, s.name)
	}
	return names
}

func (w *world) count(name string, tookEffect bool) {
	if tookEffect {
		w.effects[name]++
	}
}

// playRound takes a step from each group in turn, and skips some. So most publications have edits
// to publish, and most faults follow a change.
func (w *world) playRound() {
	z := w.tenants[0]
	if w.chance(15) {
		z = w.tenants[1]
	}
	if w.chance(90) {
		w.take(z, edits, false)
	}
	if w.chance(35) {
		w.take(z, edits, false)
	}
	if w.chance(30) { // the edits above are still drafts
		w.take(z, []step{nowStep}, w.chance(12))
	}
	w.take(z, publications, w.chance(12))
	if w.chance(25) { // fewer drafts are in its way here, so faults and undos can follow it
		w.take(z, []step{nowStep}, w.chance(12))
	}
	if w.chance(40) {
		w.take(z, faults, false)
	}
	if w.chance(55) {
		w.take(z, waysBack, w.chance(45))
	}
	if w.chance(10) {
		w.take(z, restarts, false)
	}
}

// playRetirement takes random steps in an order that rounds seldom reach: something is protected, moved
// and opened in separate versions. A way back can then return to a backend that has lost its protection.
func (w *world) playRetirement() {
	z := w.tenants[0]
	for _, group := range [][]step{named(edits, "password", "rule", "fixed error"), named(edits, "move"), named(edits, "weaken")} {
		w.take(z, group, false)
		w.take(z, named(publications, "apply", "direct apply"), false)
	}
	w.take(z, named(waysBack, "hold --undo"), false)
	w.take(z, waysBack, false)
}

func named(group []step, names ...string) []step {
	return slices.DeleteFunc(slices.Clone(group), func(s step) bool { return !slices.Contains(names, s.name) })
}

// candidates returns each possible step as often as its weight says. Each seed prefers other steps,
// because a fault often needs several of the same kind.
func (w *world) candidates(z *tenant, group []step) (weighted []step) {
	for _, s := range group {
		if w.weights[s.name] == 0 {
			w.weights[s.name] = pick(w, 1, 1, 5)
		}
		if s.possible(w, z) {
			weighted = append(weighted, slices.Repeat([]step{s}, s.weight*w.weights[s.name])...)
		}
	}
	return weighted
}

// take takes a random step, and checks its result.
func (w *world) take(z *tenant, group []step, disturbed bool) {
	candidates := w.candidates(z, group)
	if len(candidates) == 0 {
		return
	}
	s := pick(w, candidates...)
	// The seeds take turns at trying each kind early, so that a small sample has the rare ones.
	turn := group[w.seed%uint64(len(group))]
	if w.effects[turn.name] == 0 && turn.weight <= rareWeight && turn.possible(w, z) {
		s = turn
	}
	w.steps++
	w.step = fmt.Sprintf("%d (%s)", w.steps, s.name)
	w.logf("== step %s", w.step)
	act := func() {
		tookEffect := s.act(w, z)
		w.count(s.name, tookEffect)
		w.count(secondTenant, tookEffect && z != w.tenants[0])
	}
	switch {
	case !disturbed:
		act()
	case w.chance(75):
		w.withLateNodes(act)
	case w.chance(50):
		w.withoutDatabase(act)
	default:
		w.withFailingTrial(z, act)
	}
	w.finishStep()
}

// finishStep lets the fleet come to rest, and checks every page on every node.
func (w *world) finishStep() {
	live := w.awaitRest()
	w.look(w.pages)
	w.recordLive(live)
	for _, z := range w.tenants {
		for _, n := range w.nodes {
			if n.hold == nil {
				w.checkServes(n, z)
			} else {
				w.checkHeld(n, z)
			}
		}
		if z.stale {
			w.readSaved(z)
			z.stale = false
		}
	}
}

// awaitRest returns the live version, once no change is open and the nodes have received it.
func (w *world) awaitRest() version {
	began := time.Now()
	for pause := 100 * time.Millisecond; time.Since(began) < 15*time.Minute; pause += pause / 2 {
		elapse(pause)
		open, err := w.API.Changes(w.t.Context(), client.ChangeOptions{Open: true})
		w.Must(open, err)
		for _, c := range open.Items {
			// It may wait for held nodes, and its author's command counts only for this step.
			if c.State == client.ChangeQueued && time.Since(began) > 3*time.Second {
				w.run(w.operator, "change", "cancel", c.ID)
			}
		}
		live := w.readLive()
		if len(open.Items) == 0 && w.haveReceived(live) {
			return live
		}
	}
	w.failf("the fleet does not come to rest")
	return version{}
}

func (w *world) haveReceived(v version) bool {
	for _, n := range w.nodes {
		status := n.Status()
		newest := status.Version
		if status.Held {
			release, err := n.Hold(w.t.Context(), node.HoldRequest{Release: true, DryRun: true})
			w.Must(release, err)
			newest = release.To
		} else {
			n.hold = nil // a hold ends when its edits are undone
		}
		if newest != v.number || status.Trial != "" {
			return false
		}
	}
	return true
}

// elapse advances virtual time and lets the fleet finish what is due.
func elapse(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
