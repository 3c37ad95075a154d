package zonedns

import (
	"fmt"
	"slices"
)

// ErrChallenges means that a zone would have too many challenges.
var ErrChallenges = fmt.Errorf("a zone can have at most %d ACME challenges at a time; delete the TXT records of used ones", MaxChallenges)

// Same reports whether two challenges differ at most in their expiry and TTL.
func (c Challenge) Same(o Challenge) bool { return c.Name == o.Name && c.Value == o.Value }

// SetChallenges adds or renews some challenges, and removes others.
func (s *State) SetChallenges(add, remove []Challenge) error {
	named := slices.Concat(add, remove)
	all := append(slices.DeleteFunc(slices.Clone(s.Challenges), func(c Challenge) bool { return slices.ContainsFunc(named, c.Same) }), add...)
	if len(all) > MaxChallenges {
		return ErrChallenges
	}
	s.Challenges = all
	return nil
}
