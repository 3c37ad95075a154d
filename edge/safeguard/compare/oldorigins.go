package compare

import (
	"context"
	"slices"

	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// OldOrigin is an origin to which a rollback would send more requests of a host.
type OldOrigin struct {
	Host   string
	Name   string       // for reports
	Key    string       // identifies the host and the origin's configuration
	Origin *pool.Origin // nil for the target of a proxied record
}

// keyOf returns the OldOrigin.Key of an endpoint.
func keyOf(host string, e endpoint) string { return evidence.EffectID(host, e.text) }

// OldOrigins returns the old origins by zone. rollback leads from a change back to the version before
// it. The result omits zones with no_compare, whose origins must get no requests.
func (b *Backends) OldOrigins(ctx context.Context, rollback *replay.Comparison, recorder *traffic.Recorder) map[string][]OldOrigin {
	byZone := map[string][]OldOrigin{}
	pages := replay.NewPages(rollback, recorder)
	for _, c := range traffic.Changes(rollback.Before, rollback.After) {
		p := b.newPlan(rollback, recorder, pages, c)
		if !p.forwards || c.Before.Config.Settings.NoCompare || c.After.Config.Settings.NoCompare {
			continue
		}
		for _, m := range p.moves(ctx) {
			needed := without(m.to, m.from)
			if len(needed) == 0 { // the change has only added origins
				needed = m.to
			}
			for _, e := range needed {
				old := OldOrigin{Host: m.host, Name: p.nameOf(e), Key: keyOf(m.host, e), Origin: e.origin}
				byZone[c.Name()] = append(byZone[c.Name()], old)
			}
		}
	}
	return byZone
}

// leavesOrigin reports whether an existing host stops using a server for some of its requests.
func (p *plan) leavesOrigin() bool {
	for _, m := range p.movesOf(context.Background(), nil) {
		for _, old := range m.from {
			if !slices.ContainsFunc(m.to, old.sameServer) {
				return true
			}
		}
	}
	return false
}

func (e endpoint) sameServer(other endpoint) bool {
	if e.origin == nil || other.origin == nil {
		return e.origin == other.origin && e.target == other.target && e.root == other.root
	}
	return e.origin.Address == other.origin.Address && e.root == other.root
}

func without(all, others []endpoint) []endpoint {
	return slices.DeleteFunc(slices.Clone(all), func(e endpoint) bool { return slices.ContainsFunc(others, e.sameAs) })
}
