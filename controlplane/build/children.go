package build

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// SignedZones finds the zones that DNSSEC signs.
type SignedZones interface {
	// AnySigned reports whether there is a signed zone.
	AnySigned() bool
	// SignedAbove returns the closest signed zone of a workspace above name, or "".
	SignedAbove(workspace string, name zone.Name) zone.ID
}

// UseSignedZones enables the warnings that depend on DNSSEC. Call it before any other method.
func (s *Builder) UseSignedZones(signed SignedZones) { s.signed = signed }

// childWarnings warns of the zones that a signed parent does not delegate. The build itself reports
// a parent in another workspace, signed or not.
func (s *Builder) childWarnings(built *snapshot.Composition, snap *snapshot.Snapshot) (warnings []snapshot.Problem) {
	if !s.signed.AnySigned() {
		return nil
	}
	for child := range built.Selected() {
		id := s.signed.SignedAbove(child.Workspace, child.Name())
		if id == "" || child.Served == nil {
			continue
		}
		if parent := snap.Zone(id); parent != nil && !delegates(parent, child.Name()) {
			warnings = append(warnings, snapshot.Problem{Zone: child.Name(), ID: child.ID, Code: "zone_not_delegated", Message: fmt.Sprintf(
				"The signed zone %s does not delegate this zone, so some resolvers may reject it; add NS records for %s there.", parent.Name, child.Name())})
		}
	}
	return warnings
}

// delegates reports whether parent has a delegation at or above name.
func delegates(parent *zone.Zone, name zone.Name) bool {
	return slices.ContainsFunc(parent.Records, func(r zone.Record) bool {
		return r.Type == zone.TypeNS && r.Name != parent.Name && name.Under(r.Name)
	})
}
