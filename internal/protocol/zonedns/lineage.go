package zonedns

import (
	"slices"
	"time"
)

// A restore or failover can return the database to an earlier state, from which it then continues
// with newer sequence numbers. The lineage lets a node see that such a state would revive or drop a
// key. The node keeps its own state and sends it back, and the control plane merges the two.

// Stamp identifies a change of keys. It is the time of the change in Unix microseconds.
type Stamp int64

// Time returns the time of the change.
func (s Stamp) Time() time.Time { return time.UnixMicro(int64(s)).UTC() }

// maxLineage is the number of changes that a state remembers.
const maxLineage = 64

// Stamp returns the latest change of keys.
func (s *State) Stamp() Stamp {
	if len(s.Lineage) == 0 {
		return 0
	}
	return s.Lineage[len(s.Lineage)-1]
}

// Mark records a change of keys, and returns its stamp. Call it for every change of DNSSEC or Access.
func (s *State) Mark(now time.Time) Stamp {
	stamp := max(Stamp(now.UnixMicro()), s.Stamp()+1)
	s.setLineage(append(slices.Clone(s.Lineage), stamp))
	return stamp
}

func (s *State) setLineage(stamps []Stamp) {
	slices.Sort(stamps)
	stamps = slices.Compact(stamps)
	s.Lineage = stamps[max(0, len(stamps)-maxLineage):]
}

// knows reports whether s includes a change. One that is older than a full lineage counts as included.
func (s *State) knows(change Stamp) bool {
	return change == 0 || slices.Contains(s.Lineage, change) || len(s.Lineage) == maxLineage && change < s.Lineage[0]
}

// Descends reports whether s includes every change of keys that old has.
func (s *State) Descends(old *State) bool { return s.knows(old.Stamp()) }

// Adopt merges a state that a node holds into s, and reports whether s lacked any of it. The node's
// signing keys win, because resolvers have seen them. A TSIG key that either side revoked stays revoked.
// A key of both sides is taken from the node, whose copy may have been encrypted again.
func (s *State) Adopt(held *State, now time.Time) bool {
	descends := s.Descends(held)
	if descends && s.Head.Epoch != 0 && !SerialAfter(held.Head.Serial, s.Head.Serial) {
		return false
	}
	if s.Head.Epoch == 0 || SerialAfter(held.Head.Serial, s.Head.Serial) {
		s.Head.Serial = held.Head.Serial
	}
	if held.Head.After(s.Head.Epoch, s.Head.Generation) {
		serial := s.Head.Serial
		s.Head, s.Zone, s.Workspace = held.Head, held.Zone, held.Workspace
		s.Head.Serial = serial
	}
	if descends {
		return true
	}
	if !s.knows(held.DNSSEC.Since) {
		s.DNSSEC = held.DNSSEC
	}
	for i, k := range s.DNSSEC.Keys {
		if j := slices.IndexFunc(held.DNSSEC.Keys, func(o Key) bool { return k.equal(o.DNSKEY) }); j >= 0 {
			s.DNSSEC.Keys[i] = held.DNSSEC.Keys[j]
		}
	}
	has := func(keys []AccessKey, k AccessKey) bool {
		return slices.ContainsFunc(keys, func(o AccessKey) bool { return o.Created == k.Created })
	}
	keys := slices.DeleteFunc(slices.Clone(held.Access), func(k AccessKey) bool { return s.knows(k.Created) && !has(s.Access, k) })
	for _, k := range s.Access {
		if !held.knows(k.Created) {
			keys = append(slices.DeleteFunc(keys, func(o AccessKey) bool { return o.Name == k.Name }), k)
		}
	}
	s.Access = keys
	s.setLineage(slices.Concat(s.Lineage, held.Lineage))
	s.Mark(now)
	return true
}
