package status

import (
	"context"
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Delivery counts the nodes that have reported that they serve some published zones, out of the
// nodes that should.
type Delivery struct {
	Serving, Nodes int
	Absent         fleet.Absence
}

// message describes the delivery of a configuration that has no unpublished changes.
func (d Delivery) message() string {
	switch {
	case d.Nodes == 0:
		return "Everything you have saved is published, but no node is connected."
	case d.Serving < d.Nodes:
		return fmt.Sprintf("Everything you have saved is published. Nodes that serve it: %d of %d.", d.Serving, d.Nodes)
	}
	return MessagePublished
}

// delivery counts the nodes that serve the live content of p's zones, or of those among them in
// only. A node on another version counts if that differs only in other zones.
func (s *Status) delivery(ctx context.Context, p model.Principal, saved *build.Saved, only *build.Selection) (Delivery, error) {
	census, err := s.presence.Census(ctx)
	if err != nil {
		return Delivery{}, err
	}
	d := Delivery{Absent: census.AbsenceFor(p)}
	live := saved.Live
	others := map[uint64]int{} // nodes by version
	for _, n := range census.Nodes {
		if n.Gone() || n.Presence == nodeproto.NotStarted {
			continue
		}
		d.Nodes++
		switch ack := n.Acked; {
		case live == nil, ack == nil:
		case !n.Presence.InContact(): // it may still get visitors, so it counts as behind
		case fleet.HoldOf(&n.Node) != nil:
			if servesDespiteHold(ack.Hold, p, saved, only) {
				d.Serving++
			}
		case ack.ContentHash == live.ContentHash:
			d.Serving++
		case ack.Epoch != live.Epoch || saved.Recovering(): // the history may not describe its version
		case ack.Version != 0 && ack.Version != live.Version:
			others[ack.Version]++
		}
	}
	for version, n := range others {
		differing, err := s.queue.ZonesBetween(ctx, p.Workspace, version, live.Version)
		if err != nil {
			return d, err
		}
		if !slices.ContainsFunc(differing, func(z change.ZoneRef) bool { return inStatus(p, only, z) }) {
			d.Serving += n
		}
	}
	return d, nil
}

// servesDespiteHold reports whether a held node follows the live version, and holds back nothing in the
// zones of p's status.
func servesDespiteHold(h *nodeproto.Hold, p model.Principal, saved *build.Saved, only *build.Selection) bool {
	if h.Follows.Version != saved.Live.Version || h.Follows.Epoch != saved.Live.Epoch || h.OmittedZones > 0 {
		return false
	}
	return !slices.ContainsFunc(saved.Zones, func(in snapshot.ZoneInput) bool {
		isHeld := slices.ContainsFunc(h.Zones, func(z nodeproto.HeldZone) bool { return z.Name == in.Zone.Name.String() })
		return isHeld && inStatus(p, only, change.ZoneRef{ID: in.Zone.ID, Name: in.Zone.Name, Workspace: in.Workspace})
	})
}

// inStatus reports whether p's status, limited to only, covers a zone.
func inStatus(p model.Principal, only *build.Selection, z change.ZoneRef) bool {
	return z.Workspace == p.Workspace && model.ScopeCovers(p.Scope, z.Name) && only.Includes(&zone.Zone{ID: z.ID}, z.Workspace)
}
