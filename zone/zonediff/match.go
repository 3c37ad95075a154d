package zonediff

import "slices"

// none is the index of a member that a list lacks.
const none = -1

// A matching links the members of two versions of a list. forward holds, for each index in the first,
// the index in the second or none. backward is its inverse.
type matching struct{ forward, backward []int }

func newMatching(first, second int) matching {
	return matching{slices.Repeat([]int{none}, first), slices.Repeat([]int{none}, second)}
}

func (m matching) link(i, j int) { m.forward[i], m.backward[j] = j, i }

// linkIf links each free member of the first list to the first free one that is the same.
func (m matching) linkIf(same func(i, j int) bool) {
	candidates := free(m.backward)
	for _, i := range free(m.forward) {
		if at := slices.IndexFunc(candidates, func(j int) bool { return same(i, j) }); at >= 0 {
			m.link(i, candidates[at])
			candidates = slices.Delete(candidates, at, at+1)
		}
	}
}

// free returns the indexes of the members that have no link.
func free(links []int) (indexes []int) {
	for i, j := range links {
		if j == none {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// moved returns the fewest members of the first list that must move to give the order of the second.
// The others are a longest increasing subsequence of forward.
func (m matching) moved() []bool {
	moved := make([]bool, len(m.forward))
	previous := make([]int, len(m.forward))
	ends := []int{none} // by length, the member that ends the best subsequence so far
	for i, j := range m.forward {
		if j == none {
			continue
		}
		moved[i] = true
		length, _ := slices.BinarySearchFunc(ends[1:], j, func(end, j int) int { return m.forward[end] - j })
		previous[i] = ends[length]
		if length+1 == len(ends) {
			ends = append(ends, i)
		} else {
			ends[length+1] = i
		}
	}
	for i := ends[len(ends)-1]; i != none; i = previous[i] {
		moved[i] = false
	}
	return moved
}
