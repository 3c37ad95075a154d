package publish

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/zone"
)

// Delivery counts the nodes that have reported that they serve some published zones, out of the
// nodes that should.
type Delivery struct{ Serving, Nodes int }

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

// expectedOf returns the active nodes, except unreachable ones outside the cohort, which may be nil.
func expectedOf(ctx context.Context, cohort model.Cohort, presence *fleet.Presence, active []model.Node) (_ []model.Node, err error) {
	unreachable := func(n model.Node) bool { return presence.Unreachable(&n) }
	if !slices.ContainsFunc(active, unreachable) {
		return active, nil
	}
	var row barrier.Row
	if cohort != nil {
		if row, err = cohort.Current(ctx); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(active), func(n model.Node) bool {
		return unreachable(n) && !row.Roster.Contains(barrier.MemberID(n.ID))
	}), nil
}

// reports yields the last report of each reachable node that has sent one.
func reports(presence *fleet.Presence, nodes []model.Node) iter.Seq[*nodeproto.Ack] {
	return func(yield func(*nodeproto.Ack) bool) {
		for _, n := range nodes {
			if n.Acked != nil && !presence.Unreachable(&n) && !yield(n.Acked) {
				return
			}
		}
	}
}

// delivery counts the nodes that serve the live content of p's zones, or of those among them in
// only. A node on another version counts if that differs only in other zones.
func (s *Status) delivery(ctx context.Context, p model.Principal, saved *savedRows, only *selection) (Delivery, error) {
	nodes, err := expectedOf(ctx, s.builder.cohort, s.presence, saved.nodes)
	d, live := Delivery{Nodes: len(nodes)}, saved.live
	if err != nil || live == nil {
		return d, err
	}
	others := map[uint64]int{} // nodes by version
	for ack := range reports(s.presence, nodes) {
		switch {
		case ack.ContentHash == live.ContentHash:
			d.Serving++
		case s.queue != nil && ack.Version != 0 && ack.Version != live.Version && ack.Epoch == live.Epoch && !saved.recovering():
			others[ack.Version]++ // the history describes this version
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

// inStatus reports whether p's status, limited to only, covers a zone.
func inStatus(p model.Principal, only *selection, z change.ZoneRef) bool {
	return z.Workspace == p.Workspace && model.ScopeCovers(p.Scope, z.Name) && only.includes(&zone.Zone{ID: z.ID}, z.Workspace)
}
