package stranger

import (
	"slices"
	"sync/atomic"
	"time"
)

// spell is long enough for a bake to roll back, which takes 20 s of harm.
const spell = 28 * time.Second

// someNodes returns all nodes with a probability in percent, and otherwise one.
func (w *world) someNodes(all int) []*edge {
	if w.chance(all) {
		return w.nodes
	}
	return []*edge{pick(w, w.nodes...)}
}

// newestResource returns a resource of the zone's newest origin in c, which a bake may be watching.
func newestResource(c config, z *tenant) (newest resource) {
	for _, p := range pagesOf(z.hosts...) {
		if r := c.resource(p); r.origin > newest.origin {
			newest = r
		}
	}
	return newest
}

func slow(o *origin) *atomic.Bool    { return &o.slow }
func failing(o *origin) *atomic.Bool { return &o.failing }

// troubleOrigin returns a step in which a live origin has a fault under traffic.
func troubleOrigin(fault func(*origin) *atomic.Bool) action {
	return func(w *world, z *tenant) bool {
		r := newestResource(w.live.config, z)
		if r.origin == "" {
			return false
		}
		w.logf("the origin is %s", r.origin)
		active := fault(w.origins[r.origin])
		active.Store(true)
		defer active.Store(false)
		z.baking = false
		rolledBack := false
		for began := time.Now(); !rolledBack && time.Since(began) < spell; {
			next := time.After(2 * time.Second)
			w.look(pagesOf(r.page.host))
			<-next
			rolledBack = w.readLive().number != w.live.number
		}
		w.count(bakeRolledBack, rolledBack)
		return true
	}
}

func (w *world) restartNodes(*tenant) bool {
	for _, n := range w.someNodes(50) {
		if w.chance(50) {
			w.logf("%s crashes", n.Name)
			n.Crash()
		} else {
			w.logf("%s stops", n.Name)
			n.Stop()
		}
		n.Start()
		for p, got := range w.browse(n, w.pages) {
			if n.hold != nil && got != n.seen[p] {
				w.failf("the held %s served %s as %+v, and after a restart as %+v", n.Name, p, n.seen[p], got)
			}
			w.checkStranger(n, resource{p, got.stranger})
		}
	}
	return true
}

func (w *world) restartControl(*tenant) bool {
	w.RestartControl()
	return true
}

// withLateNodes runs an action while nodes are cut off from the control plane.
func (w *world) withLateNodes(act func()) {
	late := w.someNodes(70)
	for _, n := range late {
		w.logf("%s is late", n.Name)
		n.late = true
		w.Disconnect(n.Name)
	}
	act()
	w.look(w.pages)
	w.count(lateNodes, w.readLive().number != w.live.number)
	for _, n := range late {
		n.late = false
		w.Reconnect(n.Name)
	}
}

// withoutDatabase runs an action while every query of the control plane fails.
func (w *world) withoutDatabase(act func()) {
	// A hold can name any version, which the oracle cannot read later.
	for number := range slices.Max(w.history) {
		w.version(number + 1)
	}
	w.logf("the database is down")
	w.Must(nil, w.Control.Store().Close())
	act()
	elapse(2 * time.Second)
	w.look(w.pages)
	_, err := w.API.Config(w.t.Context())
	w.count(databaseOutage, err != nil)
	w.RestartControl()
}

// withFailingTrial runs an action while the newest saved origin begins to fail, after the replay.
func (w *world) withFailingTrial(z *tenant, act func()) {
	if o := w.origins[newestResource(z.saved, z).origin]; o != nil {
		w.logf("the newest saved origin is about to fail")
		begin := time.AfterFunc(900*time.Millisecond, func() { o.failing.Store(true) })
		defer o.failing.Store(false)
		defer begin.Stop()
	}
	act()
}
