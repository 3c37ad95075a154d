package dns

import (
	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// derived is what answers and transfers need from a zone's state, in wire format. It is immutable.
type derived struct {
	// challenges holds the TXT values by name. The ancestors of those names have empty entries.
	challenges map[string][]zonedns.Challenge
	// keys is nil if the zone is unsigned.
	keys *zoneKeys
}

func derive(s *zonedns.Served) *derived {
	if d, ok := s.Prepared.Load().(*derived); ok {
		return d
	}
	d := &derived{challenges: indexChallenges(&s.State)}
	if s.DNSSEC.Signed() {
		d.keys = newZoneKeys(s)
	}
	s.Prepared.Store(d)
	return d
}

// challengesOf returns the challenges in s, which may be nil, if they belong to z.
func challengesOf(z *edge.Zone, s *zonedns.Served) map[string][]zonedns.Challenge {
	if s == nil || len(s.Challenges) == 0 || s.Zone != z.Config.ID {
		return nil
	}
	return derive(s).challenges
}
