package zonedns

import (
	"slices"
	"time"
)

// A restore or failover can return the database to an earlier state, from which it then continues
// with newer sequence numbers. The lineage lets a node see that such a state would revive or drop a
// key or an update. The node keeps its own state and sends it back, and the control plane merges the
// two.

// Stamp identifies a change of keys or of the log. It is the time of the change in Unix microseconds.
type Stamp int64

// Time returns the time of the change.
func (s Stamp) Time() time.Time { return time.UnixMicro(int64(s)).UTC() }

// maxLineage is the number of changes that a state remembers.
const maxLineage = 64

// Lineage lists the latest changes of a part of a state, in order.
type Lineage []Stamp

// Last returns the latest change, or 0.
func (l Lineage) Last() Stamp {
	if len(l) == 0 {
		return 0
	}
	return l[len(l)-1]
}

// Has reports whether l includes a change. One that is older than a full lineage counts as included.
func (l Lineage) Has(change Stamp) bool {
	return change == 0 || slices.Contains(l, change) || (len(l) == maxLineage && change < l[0])
}

func (l *Lineage) mark(now time.Time) Stamp {
	stamp := max(Stamp(now.UnixMicro()), l.Last()+1)
	l.add(stamp)
	return stamp
}

func (l *Lineage) add(more ...Stamp) {
	stamps := slices.Concat(*l, more)
	slices.Sort(stamps)
	stamps = slices.Compact(stamps)
	*l = stamps[max(0, len(stamps)-maxLineage):]
}

// Stamp returns the latest change of keys.
func (s *State) Stamp() Stamp { return s.keyLineage().Last() }

func (s *State) keyLineage() *Lineage { return (*Lineage)(&s.Lineage) }

// Mark records a change of keys, and returns its stamp. Call it for every change of DNSSEC or Access.
func (s *State) Mark(now time.Time) Stamp { return s.keyLineage().mark(now) }

func (s *State) knows(change Stamp) bool { return s.keyLineage().Has(change) }

// Descends reports whether s includes every change of keys and of the log that old has.
func (s *State) Descends(old *State) bool {
	return s.knows(old.Stamp()) && s.Updates.Lineage.Has(old.Updates.Lineage.Last())
}

// Adopt merges a state that a node holds into s, and reports whether s lacked any of it. The node's
// signing keys win, because resolvers have seen them. A TSIG key that either side revoked stays revoked.
// A key of both sides is taken from the node, whose copy may have been encrypted again.
func (s *State) Adopt(held *State, now time.Time) bool {
	announced, own := held.Head.highestSerial(now), s.Head.highestSerial(now)
	// A node also rejects a later state that has only caught up with its renewals.
	caughtUp := announced == own && announced != held.Head.Serial && s.Head.Serial != held.Head.Serial
	behind := s.Head.Epoch == 0 || SerialAfter(announced, own) || caughtUp
	if s.Descends(held) && !behind {
		return false
	}
	if behind {
		s.Head.Serial = announced
	}
	if caughtUp {
		s.Head.Serial++
	}
	if held.Head.After(s.Head.Epoch, s.Head.Generation) {
		serial := s.Head.Serial
		s.Head, s.Zone, s.Workspace = held.Head, held.Zone, held.Workspace
		s.Head.Serial = serial
	}
	if !s.Updates.Lineage.Has(held.Updates.Lineage.Last()) {
		s.Updates.adopt(&held.Updates, now)
		_ = s.SetChallenges(held.Challenges, nil) // if there are too many, those of the database stay
	}
	if s.knows(held.Stamp()) {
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
	s.keyLineage().add(held.Lineage...)
	s.Mark(now)
	return true
}
