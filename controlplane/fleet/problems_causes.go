package fleet

import (
	"cmp"
	"slices"

	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// keepCauses reduces the described problems of one zone to their causes.
func keepCauses(found []*Problem) []*Problem {
	slices.SortFunc(found, func(a, b *Problem) int { return cmp.Or(a.Object.Compare(b.Object), cmp.Compare(a.Code, b.Code)) })
	var distinct []*Problem
	byServer := map[string]*Problem{}
	for _, p := range found {
		key := p.Key() + " " + string(p.Code)
		if first := byServer[key]; first != nil {
			first.absorb(p)
			continue
		}
		byServer[key] = p
		distinct = append(distinct, p)
	}
	// A problem that is hidden in turn passes on what it has absorbed.
	for i := len(distinct) - 1; i >= 0; i-- {
		p := distinct[i]
		declared := p.Code.Declaration()
		cause := slices.IndexFunc(distinct, func(c *Problem) bool { return p.follows(c, &declared) })
		if cause < 0 {
			continue
		}
		if declared.Within == problem.SameObject {
			distinct[cause].absorb(p)
		}
		distinct[cause].Hides = slices.Concat(distinct[cause].Hides, p.Hides, []string{p.Key()})
		distinct = slices.Delete(distinct, i, i+1)
	}
	return distinct
}

// follows reports whether p, whose declaration is given, is a consequence of cause.
func (p *Problem) follows(cause *Problem, declared *problem.Declaration) bool {
	if !slices.Contains(declared.Follows, cause.Code) {
		return false
	}
	switch declared.Within {
	case problem.SameZone:
		return true
	case problem.SameHost:
		return slices.ContainsFunc(p.Hosts, func(host string) bool { return slices.Contains(cause.Hosts, host) })
	}
	sameObject := p.Object.Pool == cause.Object.Pool && p.Object.Name == cause.Object.Name
	return sameObject || p.Key() == cause.Key()
}

// absorb adds the hosts and nodes of another report of the same fault.
func (p *Problem) absorb(other *Problem) {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	p.Hosts = union(p.Hosts, other.Hosts)
	p.NodeIDs, p.NodeNames = union(p.NodeIDs, other.NodeIDs), union(p.NodeNames, other.NodeNames)
	p.Nodes = max(p.Nodes, len(p.NodeIDs))
	p.InSeveralPools = p.InSeveralPools || other.InSeveralPools || p.Object.Pool != other.Object.Pool
	if other.Since.Before(p.Since) {
		p.Since = other.Since
	}
}
