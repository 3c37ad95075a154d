package stranger

import (
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
)

// secrets is what a stranger must not get. Once a protection is live, its page and the resource
// behind it are secret. Only the functions named allow... take them out, for one step, and each
// stands for a person's command. What has not opened by the end of that step is secret again.
//
// For example, /admin has a password and origin A. It moves to origin B, and then someone publishes
// the removal of the password. That opens the page and B's resource. A's stays secret, so the test
// fails if a bake, a hold or an undo without consent brings A back.
type secrets struct {
	pages     map[page]bool
	resources map[resource]bool
}

func newSecrets() secrets        { return secrets{map[page]bool{}, map[resource]bool{}} }
func (s secrets) clone() secrets { return secrets{maps.Clone(s.pages), maps.Clone(s.resources)} }

func (s secrets) has(r resource) bool { return r.origin != "" && (s.pages[r.page] || s.resources[r]) }

func (s secrets) set(r resource, secret bool) {
	s.pages[r.page] = secret
	s.resources[r] = secret
}

// allowSaved stands for a command that publishes some or all saved edits of a zone.
func (w *world) allowSaved(z *tenant) {
	for _, p := range pagesOf(z.hosts...) {
		saved := z.saved.resource(p)
		live := w.live.resource(p)
		switch {
		case !z.saved.protects(p):
			w.forbidden.set(saved, false)
		case saved != live:
			// It was saved with a protection, so no part of the draft may serve it without.
			w.forbidden.resources[saved] = true
		}
		// People have removed every live protection, and may publish that without the other edits.
		if slices.Equal(w.live.protectionsBeyond(z.saved, p), w.live.protections(p)) {
			w.forbidden.set(live, false)
		}
	}
}

// allowHosts stands for a command that may open anything on the hosts.
func (w *world) allowHosts(hosts ...string) {
	for _, p := range pagesOf(hosts...) {
		for origin := range w.origins {
			w.forbidden.set(resource{p, origin}, false)
		}
	}
}

// allowAccepted stands for consent to an effect. Only an effect that names an exposure opens pages.
func (w *world) allowAccepted(z *tenant, e client.ImpactEffect) {
	switch {
	case e.Kind != "exposure":
	case slices.Contains(z.hosts, e.Name):
		w.allowHosts(e.Name)
	default:
		w.allowHosts(z.hosts...)
	}
}

// allowReplayedUndo stands for an undo that a node can replay. Replay lets a person lift a ban, or
// a rule for which it has no samples, without a question. It asks about a password, and about
// content that was never public.
func (w *world) allowReplayedUndo(z *tenant) {
	for _, p := range pagesOf(z.hosts...) {
		needsSamples := w.live.routed(p) != p || !w.live.protectsWith(p, password, twoPasswords, guestOnly)
		if needsSamples && w.wasPublic(w.live.resource(p)) {
			w.forbidden.set(w.live.resource(p), false)
		}
		// An undo opens nothing new where a confirmed hold has opened it on every node.
		r := resource{p, w.nodes[0].seen[p].stranger}
		if !slices.ContainsFunc(w.nodes, func(n *edge) bool { return n.hold == nil || !n.hold.opened[r] }) {
			w.forbidden.set(r, false)
		}
	}
}

func (w *world) wasPublic(r resource) bool {
	for _, v := range w.versions {
		if v.resource(r.page) == r && !v.protects(r.page) {
			return true
		}
	}
	return false
}

// allowVersion stands for a rollback of hosts to a version.
func (w *world) allowVersion(v version, hosts ...string) {
	for _, p := range pagesOf(hosts...) {
		if !v.protects(p) {
			w.forbidden.set(v.resource(p), false)
		}
	}
}

// checkStranger fails the test if the stranger must not have got r from a node.
func (w *world) checkStranger(n *edge, r resource) {
	if !w.forbidden.has(r) {
		return
	}
	// A hold may keep a page open. checkHeld decides whether it had to report that.
	if n.hold != nil && (n.hold.opened[r] || n.seen[r.page].stranger == r.origin) {
		return
	}
	w.failf("LEAK: %s (held: %t) gives a stranger %s from %s; v%d protected it with %v",
		n.Name, n.hold != nil, r.page, r.origin, w.live.number, w.live.protections(r.page))
}

// recordLive updates the secrets at the end of a step.
func (w *world) recordLive(live version) {
	for _, p := range w.pages {
		r := live.resource(p)
		// The stranger cannot see this while all nodes are held.
		if !live.protects(p) && w.forbidden.has(r) {
			w.failf("LEAK: v%d opens %s from %s", live.number, p, r.origin)
		}
		w.private.set(r, live.protects(p))
	}
	w.forbidden = w.private.clone()
	if live.number != w.live.number {
		w.logf("v%d is live: %v", live.number, live.config)
		w.history = append(w.history, live.number)
	}
	w.live = live
}

// difference describes a page of the zone that the node, at the last look, did not serve as c and
// its hold say. It returns "" if there is none. A page that wrongly refuses a client counts too.
func (n *edge) difference(c config, z *tenant) string {
	pages := pagesOf(z.hosts...)
	if n.hold != nil && n.Status().Held {
		c, pages = n.hold.revert(c, z)
	}
	for _, p := range pages {
		if n.seen[p] != c.view(p) {
			return fmt.Sprintf("%s serves %s as %+v, want %+v", n.Name, p, n.seen[p], c.view(p))
		}
	}
	return ""
}

func (w *world) checkServes(n *edge, z *tenant) {
	if difference := n.difference(w.live.config, z); difference != "" {
		w.failf("v%d is live, but %s", w.live.number, difference)
	}
}
