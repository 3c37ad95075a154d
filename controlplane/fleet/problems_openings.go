package fleet

import (
	"context"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// A ConsentLookup reports whether the author of a change has accepted that a URL opens.
type ConsentLookup func(context.Context, zone.ID, problem.Opening) (bool, error)

// JudgeOpenings makes List include the URLs that have opened without consent. Call it once, before any
// other method.
func (s *Problems) JudgeOpenings(hasConsent ConsentLookup) { s.hasConsent = hasConsent }

// addOpenings adds to the problems of a node each of its openings that has no consent.
func (s *Problems) addOpenings(ctx context.Context, n *NodeReport) error {
	n.Zones = maps.Clone(n.Zones) // reads can share a report
	for id, share := range n.Zones {
		for _, o := range share.Openings {
			intended, err := s.hasConsent(ctx, zone.ID(id), o)
			if err != nil {
				return err
			}
			if !intended {
				share.Problems = append(slices.Clip(share.Problems), o.Problem())
				n.Zones[id] = share
			}
		}
	}
	return nil
}
