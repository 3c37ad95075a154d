package ownership

import (
	"iter"

	"github.com/guardyn-edge/guardyn/zone"
)

// Overlaps finds the claims for which others has a name of another workspace: the same one, one
// above it or one below it. It returns one such name for each, by the claim's zone. Its memory
// depends only on the number of claims.
func Overlaps(claims []Claim, others iter.Seq[Claim]) map[zone.ID]Claim {
	at, atOrBelow := map[zone.Name][]Claim{}, map[zone.Name][]Claim{}
	for _, c := range claims {
		at[c.Name] = append(at[c.Name], c)
		for n := c.Name; !n.IsZero(); n = n.Parent() {
			atOrBelow[n] = append(atOrBelow[n], c)
		}
	}
	found := map[zone.ID]Claim{}
	for other := range others {
		// mark removes the claims that it has decided, so that repeated names take linear time.
		mark := func(index map[zone.Name][]Claim, name zone.Name) {
			list, ok := index[name]
			if !ok {
				return
			}
			rest := list[:0]
			for _, c := range list {
				if c.Workspace == other.Workspace {
					rest = append(rest, c)
				} else if _, known := found[c.Zone]; !known {
					found[c.Zone] = other
				}
			}
			index[name] = rest
		}
		mark(atOrBelow, other.Name)
		for n := other.Name.Parent(); !n.IsZero(); n = n.Parent() {
			mark(at, n)
		}
	}
	return found
}
