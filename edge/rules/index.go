package rules

import (
	"math/bits"
	"slices"
	"sort"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/expr"
)

// index skips the rules of a phase that cannot match a request's host, method and path. Each table
// maps a value to a bit set of candidate rules. A rule that does not constrain a variable appears
// in all of that table's sets. A rule contributes at most expr.MaxNeed values per variable, so n
// rules need at most 3*64*n sets of n bits.
type index struct {
	n                  int
	host, method, path table
}

// bitset has a bit for each rule of a phase.
type bitset []uint64

type table struct {
	// any holds the rules that do not constrain this variable. It is the result for unlisted
	// values.
	any bitset
	// exact maps a value to its rules, including those of its prefixes and those in any.
	exact    map[string]bitset
	prefixes []prefix // sorted
}

type prefix struct {
	text string
	// parent is the index of the longest proper prefix of text, or -1.
	parent int
	// rules includes the parent's rules and table.any.
	rules bitset
}

// newIndex builds an index. It returns nil if no rule constrains the host, method or path.
func newIndex(needs []expr.Need) *index {
	if !slices.ContainsFunc(needs, func(n expr.Need) bool { return n.Host.Some || n.Method.Some || n.Path.Some }) {
		return nil
	}
	x := &index{n: len(needs)}
	x.host = newTable(needs, func(n *expr.Need) *expr.Values { return &n.Host })
	x.method = newTable(needs, func(n *expr.Need) *expr.Values { return &n.Method })
	x.path = newTable(needs, func(n *expr.Need) *expr.Values { return &n.Path })
	return x
}

func newTable(needs []expr.Need, of func(*expr.Need) *expr.Values) table {
	words := (len(needs) + 63) / 64
	t := table{any: make(bitset, words), exact: make(map[string]bitset)}
	starts := make(map[string]bitset)
	for i := range needs {
		v := of(&needs[i])
		if !v.Some {
			t.any.set(i)
			continue
		}
		for _, s := range v.Prefixes {
			add(starts, s, words, i)
		}
		for _, s := range v.Exact {
			add(t.exact, s, words, i)
		}
	}
	for text, rules := range starts {
		t.prefixes = append(t.prefixes, prefix{text, -1, rules})
	}
	slices.SortFunc(t.prefixes, func(a, b prefix) int { return strings.Compare(a.text, b.text) })
	for i := range t.prefixes {
		p := &t.prefixes[i]
		p.rules.or(t.any)
		for at := i - 1; at >= 0; at = t.prefixes[at].parent {
			if strings.HasPrefix(p.text, t.prefixes[at].text) {
				p.parent = at
				p.rules.or(t.prefixes[at].rules)
				break
			}
		}
	}
	for text, rules := range t.exact {
		rules.or(t.beginning(text))
	}
	return t
}

func add(to map[string]bitset, value string, words, rule int) {
	b := to[value]
	if b == nil {
		b = make(bitset, words)
		to[value] = b
	}
	b.set(rule)
}

// of returns the rules that could match value.
func (t *table) of(value string) bitset {
	if len(t.exact) > 0 {
		if b, ok := t.exact[value]; ok {
			return b
		}
	}
	return t.beginning(value)
}

// beginning returns the rules for the longest prefix of value, which include those of shorter
// prefixes.
func (t *table) beginning(value string) bitset {
	if len(t.prefixes) == 0 {
		return t.any
	}
	// The longest match is the last prefix that sorts at or before value, or one of its parents.
	at := sort.Search(len(t.prefixes), func(i int) bool { return t.prefixes[i].text > value }) - 1
	for ; at >= 0; at = t.prefixes[at].parent {
		if strings.HasPrefix(value, t.prefixes[at].text) {
			return t.prefixes[at].rules
		}
	}
	return t.any
}

func (b bitset) set(i int) { b[i/64] |= 1 << (i % 64) }

func (b bitset) or(other bitset) {
	for i := range b {
		b[i] |= other[i]
	}
}

// candidates holds the rules that could match a request in its current state.
type candidates struct {
	x                  *index
	host, method, path bitset
	rewrites           int
}

func (x *index) candidates(r *Request) candidates {
	return candidates{x, x.host.of(r.seen.Host), x.method.of(r.seen.Method), x.pathCandidates(r), r.rewrites}
}

// next returns the first candidate at or after i, or the number of rules if no candidate remains.
func (c *candidates) next(r *Request, i int) int {
	if c.rewrites != r.rewrites {
		c.path, c.rewrites = c.x.pathCandidates(r), r.rewrites
	}
	for w := i / 64; w < len(c.host); w++ {
		word := c.host[w] & c.method[w] & c.path[w]
		if w == i/64 {
			word &= ^uint64(0) << (i % 64)
		}
		if word != 0 {
			return w*64 + bits.TrailingZeros64(word)
		}
	}
	return c.x.n
}
