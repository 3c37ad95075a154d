package fleet

import (
	"cmp"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

const (
	// maxLag is how long a node may lack a version that most nodes serve.
	maxLag = 30 * time.Second
	// A node keeps restarting if its last process lasted for less than steadyUptime after a restart,
	// and its current one has not yet run for so long.
	steadyUptime = time.Minute
)

// A target is an activation and its content.
type target struct {
	epoch, generation uint64
	hash              string
}

func liveTarget(l *live.View) target { return target{l.Epoch, l.Generation, l.Hash} }

func (t target) compare(o target) int {
	return cmp.Or(cmp.Compare(t.epoch, o.epoch), cmp.Compare(t.generation, o.generation))
}

// served returns what the node last acknowledged, or the zero value.
func (n *Standing) served() target {
	if n.Acked == nil {
		return target{}
	}
	return target{n.Acked.Epoch, n.Acked.Generation, n.Acked.ContentHash}
}

// lacks reports whether the node has acknowledged other content from before t.
func (n *Standing) lacks(t target) bool {
	has := n.served()
	return n.Acked != nil && has.compare(t) < 0 && has.hash != t.hash
}

func (c *Census) inContact() []*Standing {
	return c.filter(func(n *Standing) bool { return n.Presence.InContact() })
}

// markRejections finds the nodes that cannot install the live version. If they are the majority,
// the version is the likely cause. They then stay present, so that no wait reports success.
func (c *Census) markRejections(current target, activatedAt time.Time) {
	isRecent := c.now.Sub(activatedAt) <= Patience
	rejecting := c.filter(func(n *Standing) bool {
		failed := n.LastError != nil && n.LastError.Code != nodeproto.CodeHostFailed
		// A node that could not write before the activation will serve it from memory.
		if isRecent && n.DiskFailed() && !n.AckedAt.After(activatedAt) {
			return false
		}
		return n.Presence == nodeproto.Present && failed && n.lacks(current)
	})
	majority := 2*len(rejecting) > len(c.inContact())
	for _, n := range rejecting {
		n.rejects = true
		if !majority {
			n.Presence = nodeproto.Outdated
		}
	}
}

// markReleases finds the held nodes that have not yet reported on a new live version.
func (c *Census) markReleases(version uint64, activatedAt time.Time) {
	if c.now.Sub(activatedAt) > Patience {
		return
	}
	for _, n := range c.filter(func(n *Standing) bool { return n.Presence == nodeproto.Held }) {
		n.mayRelease = n.LastError != nil && n.LastError.Version != version
	}
}

// reached returns the newest activations, up to the live one, that more than half and at least half of
// the nodes in contact have reached.
func (c *Census) reached(current target) (byMajority, byHalf target) {
	var served []target
	for _, n := range c.inContact() {
		served = append(served, n.served())
	}
	if served == nil {
		return target{}, target{}
	}
	slices.SortFunc(served, target.compare)
	confirmed := func(t target) target {
		if t.compare(current) >= 0 { // a trial is newer
			return current
		}
		return t
	}
	return confirmed(served[(len(served)-1)/2]), confirmed(served[len(served)/2])
}

// mayDrift reports whether time alone could fence a node, or end a fence.
func (c *Census) mayDrift() bool {
	return slices.ContainsFunc(c.Nodes, func(n Standing) bool { return n.held() || n.served() != c.Nodes[0].served() })
}

// trends holds what this process has learnt from successive censuses, by node ID. Censuses do not
// overlap, so it needs no lock.
type trends struct {
	boots map[string]boot
	lags  map[string]lag
}

// boot is a node's current process.
type boot struct {
	id          string
	restartedAt time.Time // zero for the first process that was seen
	repeated    bool      // the restart closely followed another
}

// lag is the oldest activation that a node was found to lack.
type lag struct {
	target
	since time.Time
}

func (t *trends) noteRestarts(c *Census) {
	boots := make(map[string]boot, len(t.boots))
	for _, n := range c.filter(func(n *Standing) bool { return n.Cohort && n.Acked != nil }) {
		b, known := t.boots[n.ID]
		if known && b.id != n.Acked.Boot {
			b.repeated = c.now.Sub(b.restartedAt) < steadyUptime
			b.restartedAt = c.now
		}
		b.id = n.Acked.Boot
		boots[n.ID] = b
		n.restless = b.repeated && c.now.Sub(b.restartedAt) < steadyUptime
	}
	t.boots = boots
}

// noteLag fences the nodes that have been behind the majority for maxLag. That includes nodes without
// contact, which learn of it when they return.
func (t *trends) noteLag(c *Census, current target, activatedAt time.Time) {
	byMajority, byHalf := c.reached(current)
	// Half of the nodes can confirm a change. If the others cannot store it, the change is not to blame.
	due := func(n *Standing) target {
		if n.DiskFailed() {
			return byHalf
		}
		return byMajority
	}
	lags := map[string]lag{}
	for _, n := range c.filter(func(n *Standing) bool { return n.lacks(due(n)) && n.lacks(current) }) {
		if n.held() {
			continue // its administrator has chosen that content
		}
		l, known := t.lags[n.ID]
		if !known || !n.lacks(l.target) {
			l = lag{due(n), c.now}
			// A new node has lacked the version only since it started.
			if n.Version() != 0 && activatedAt.Before(c.now) {
				l.since = activatedAt
			}
		}
		lags[n.ID] = l
		n.Fenced = c.now.Sub(l.since) >= maxLag
		if n.Fenced && n.Presence == nodeproto.Present {
			n.Presence = nodeproto.Outdated
		}
	}
	t.lags = lags
	c.fenceHolds()
}

// fenceHolds fences the held nodes that later edits cannot reach, if at least half of the nodes in contact
// serve without a hold. Fewer might not bear the traffic.
func (c *Census) fenceHolds() {
	serving := c.filter(func(n *Standing) bool { return n.Presence == nodeproto.Present && !n.rejects && n.Version() != 0 })
	if 2*len(serving) < len(c.inContact()) {
		return
	}
	for _, n := range c.filter(func(n *Standing) bool { return n.Presence == nodeproto.Held }) {
		n.Fenced = nodeproto.LagsOnHold(n.LastError)
	}
}
