package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// bakedZone tracks how much of a baking change is still live in one zone.
type bakedZone struct {
	id    zone.ID
	edits zonediff.Edits // of the change; nil once stopped is set
	hash  string         // of the zone that the change published
	from  string         // the hash of the zone before the change
	seen  *zone.Zone     // the live zone that was last compared

	moved   []string         // see change.MovedHosts
	sharing []*change.Change // the version's changes of the zone with their content, if there are several
	// protections holds those that the change has added or tightened. If there are any, protected is the
	// zone that it published.
	protections exposure.Findings
	protected   *zone.Zone

	removed  bool // the change removed the zone
	stopped  bool // the change has been replaced at some time
	replaced bool // a rollback would find nothing to undo
	undone   bool // the change was replaced by the zone's earlier content
	dnsOnly  bool // a rollback would undo nothing that can affect HTTP, although the change could

	remaining zonediff.Edits // those that may still be in effect, once the zone has changed again
}

// zoneHashes caches change.ZoneHash for one pass over the bakes. With 20 bakes of a zone, each would
// otherwise encode its new version.
type zoneHashes map[*zone.Zone]string

func (h zoneHashes) of(z *zone.Zone) string {
	if _, known := h[z]; !known {
		h[z] = change.ZoneHash(z)
	}
	return h[z]
}

// newBakedZone describes a change from before to after. Either may be nil.
func newBakedZone(id zone.ID, before, after *zone.Zone, hashes zoneHashes) *bakedZone {
	edits := change.FieldsBetween(before, after)
	z := &bakedZone{id: id, edits: edits, hash: hashes.of(after), from: hashes.of(before), seen: after, removed: after == nil}
	z.moved = change.MovedHosts(before, after)
	z.protections = exposure.Opened(after, before)
	if len(z.protections) > 0 {
		z.protected = after
	}
	return z
}

// isProtectionAtWork reports whether f counts the requests that a protection of the change turns away. A
// working block and a mistaken one cause the same refusals, so they never cause a rollback.
func (s *bake) isProtectionAtWork(f evidence.HealthFinding) bool {
	z := s.published(f.Zone)
	turnsAway := f.Signal == evidence.Blocked || f.Signal == evidence.RateLimited || f.Signal == evidence.Redirected
	if z == nil || f.Effect == nil || !turnsAway {
		return false
	}
	return slices.ContainsFunc(z.protections, func(p exposure.Finding) bool {
		guardsHost := p.Kind == exposure.Authentication && p.Host.String() == f.Host
		// A later edit can renumber a rule, and nodes then report it under both names.
		return guardsHost || p.HasCause(f.Effect.Cause, z.protected) || p.HasCause(f.Effect.Cause, z.seen)
	})
}

// follow compares the change with the live zone, which may be nil, as its rollback would.
func (z *bakedZone) follow(live *zone.Zone, hashes zoneHashes) {
	hash := hashes.of(live)
	wasUndone := z.undone || hash == z.from
	previous := z.seen
	z.seen, z.replaced, z.undone, z.dnsOnly = live, false, false, false
	z.remaining = nil
	if hash == z.hash {
		return
	}
	if z.stopped {
		z.replaced, z.undone = true, wasUndone
		return
	}
	var left zonediff.Edits
	for i, state := range z.edits.StatesIn(live) {
		if state.Remains() {
			left = append(left, z.edits[i])
		}
	}
	reverted := z.edits.UndoneBy(previous, live)
	z.replaced = live == nil || len(left) == 0 || reverted
	z.undone = z.replaced && (wasUndone || reverted)
	z.dnsOnly = slices.ContainsFunc(z.edits, affectsHTTP) && !slices.ContainsFunc(left, affectsHTTP)
	if !z.replaced {
		z.remaining = left
	}
	// The bake stops watching now. The edits can be large, such as both versions of a function.
	if z.replaced {
		z.stopped, z.edits = true, nil
	}
}

func affectsHTTP(e zonediff.Edit) bool { return change.Item(e.Object).AffectsHTTP() }

// follow compares the bake's zones with the live version, and reports whether any has changed.
func (s *bake) follow(live *snapshot.Snapshot, generation uint64, hashes zoneHashes) (changed bool) {
	if generation <= s.generation {
		return false
	}
	s.generation, s.liveVersion = generation, live.Meta().Version
	for _, zones := range s.zones {
		for _, z := range zones {
			if now := live.Zone(z.id); now != z.seen {
				z.follow(now, hashes)
				changed = true
			}
		}
	}
	return changed
}

// replaced returns the zones in which later publications have replaced the whole change, and those
// in which they have replaced all that can affect HTTP.
func (s *bake) replaced() (whole []string, http map[string]bool) {
	http = map[string]bool{}
	for name, zones := range s.zones {
		if !slices.ContainsFunc(zones, func(z *bakedZone) bool { return !z.replaced }) {
			whole = append(whole, name)
		} else if len(zones) == 1 && zones[0].dnsOnly {
			http[name] = true
		}
	}
	slices.Sort(whole)
	return whole, http
}

// warn notes the zones that the bake does not fully protect. late means that a node has stopped
// reporting. The messages are for a zone's workspace, so they name no node and no other zone.
func (s *bake) warn(version uint64, stored *RolloutEvidence, late bool) {
	status := stored.Bake
	s.warnings = map[zone.ID]model.Problem{}
	add := func(names []string, code problem.Code, text string) {
		for _, name := range names {
			warning := model.Problem{Zone: name, Code: string(code), Message: fmt.Sprintf("the bake of version %d %s", version, text)}
			for _, z := range s.zones[name] {
				s.warnings[z.id] = model.WithDeclaredFix(model.About(warning, "", fmt.Sprint("v", version)))
			}
		}
	}
	for _, e := range evidence.Unobservable(stored.Impact) {
		if status.Watches(e.Zone) {
			const text = "cannot see whether users of %s stay signed in, now that their requests are split between origins"
			add([]string{e.Zone}, problem.BakeBlind, fmt.Sprintf(text, e.Name))
		}
	}
	if late {
		add(s.watched(status), problem.BakeIncomplete, "lacks the reports of at least one node, so it can miss harm until it ends at "+status.Until.Format(time.RFC3339))
	}
	// Nothing remains to be watched of a change that was undone. If its replacement was undone instead, a
	// person has chosen it again.
	replaced := slices.DeleteFunc(slices.Clone(status.Republished), func(name string) bool {
		return !slices.ContainsFunc(s.zones[name], func(z *bakedZone) bool { return z.replaced && !z.undone })
	})
	if status.WarnsAfter.IsZero() { // otherwise no rollback is lost, and nodes warn after any change
		add(replaced, problem.BakeStopped, "stopped early, because a later publication replaced its change to this zone")
	}
	for _, f := range cmp.Or(status.Health, new(evidence.HealthAssessment)).Findings {
		if f.Signal == evidence.OldOriginGone && status.Watches(f.Zone) {
			advice := "; if you restore that origin while the failures last, the bake rolls back"
			if !status.WarnsAfter.IsZero() {
				advice = "; restore that origin before you undo the change"
			}
			add([]string{f.Zone}, problem.BakeFailed, f.Message+advice)
		}
	}
	for _, r := range status.Rollbacks {
		for _, name := range r.Zones {
			if failure := s.failureOf(&r, name); failure != "" {
				add([]string{name}, problem.BakeFailed, failure)
			}
		}
	}
}

// failureOf describes what a rollback has left of the harmful change in a zone, or returns "".
func (s *bake) failureOf(r *evidence.BakeRollback, name string) string {
	refused := r.Done && r.Error != "" && len(r.Zones) == 1 // a refused rollback of several zones is split
	isLive := r.Version != 0 && r.Version <= s.liveVersion
	z := cmp.Or(s.published(name), new(bakedZone))
	left := z.leftBy(r, name)
	switch {
	case r.Expired: // the harm has a warning instead
	case refused && s.ofUndo:
		return "found that the content that an undo restored fails too; it stays live"
	case refused && !z.replaced && r.Protections[name] != "":
		return fmt.Sprintf("found harm (%s), but %s", cmp.Or(evidence.HarmTo(name, r.Findings), "to a node"), r.Protections[name])
	case isLive && left != "" && r.Protections[name] != "":
		return "found harm, but rolled back only a part of the change: " + r.Protections[name]
	case (refused || isLive) && left != "":
		return "found harm, but could not roll back " + left
	case refused && !z.replaced:
		return "found harm, but could not roll this zone back"
	}
	return ""
}

// addWarningsTo adds the bake's warnings to those of older bakes. That one of those has stopped calls
// for no action if this one covers the zone.
func (s *bake) addWarningsTo(older map[zone.ID]model.Problem) {
	for _, zones := range s.zones {
		for _, z := range zones {
			if older[z.id].Code == string(problem.BakeStopped) {
				delete(older, z.id)
			}
		}
	}
	maps.Copy(older, s.warnings)
}

// published returns the zone of a name that the baking version has, or nil.
func (s *bake) published(name string) *bakedZone {
	for _, z := range s.zones[name] {
		if !z.removed {
			return z
		}
	}
	return nil
}
