package replay

import (
	"slices"
	"strings"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// A name with one sampled query is noise if the zone has minZoneQueries samples, and the sample
	// stands for at most maxNoiseEvery queries.
	minZoneQueries, maxNoiseEvery = 30, 8
	// minRandomNames is the number of names, each queried once, that make a wildcard's traffic noise.
	minRandomNames = 3
)

// ownsQuery is like owns, but for a name in wire format. It also accepts an alias in an unchanged
// zone that leads into this one. An alias in another changed zone is replayed with that zone.
func (z *zoneRun) ownsQuery(name []byte) bool {
	was, _ := z.Before.ZoneForWire(name)
	now, _ := z.After.ZoneForWire(name)
	if was != z.Before.ZoneFor(z.change.Name()) {
		return was == now
	}
	return z.owns(now)
}

// nextQuery replays one query. It returns false if none was left.
func (z *zoneRun) nextQuery(comparer *dns.Comparer) bool {
	if len(z.queries) == 0 {
		return false
	}
	s := &z.queries[0]
	z.queries = z.queries[1:]
	wire, qtype := s.Question()
	if !z.ownsQuery(wire) {
		return true
	}
	if s.Learned == nil && !z.isDelegationCheck(wire, qtype) {
		z.coverage.Samples++
	}
	z.queriesDone++
	z.out.Queries++
	was, now, differs := comparer.Compare(z.Before, z.After, wire, qtype)
	if !differs || was == now && !now.Positive() {
		return true
	}
	name := traffic.NameOf(wire)
	f := z.answerChange(name, zone.RRType(qtype), was, now)
	if f.Samples, f.Volume, f.client = 1, s.Volume, traffic.ClientOf(s.Resolver()); f.Harmful {
		if why := z.expectedLoss(s, name, f.Name, zone.RRType(qtype)); why != "" {
			f.Harmful, f.Before = false, f.Before+" ("+why+")"
		}
	}
	z.add(f)
	return true
}

// isDelegationCheck reports whether the control plane or a secondary may have sent a query. Such a query
// does not show that clients use the zone, so it must not spare a change its bake.
func (z *zoneRun) isDelegationCheck(name []byte, qtype uint16) bool {
	isUpkeep := qtype == mdns.TypeSOA || qtype == mdns.TypeNS || qtype == mdns.TypeDNSKEY
	return isUpkeep && string(name) == z.change.Zone().Apex()
}

// answerChange describes a changed answer.
func (z *zoneRun) answerChange(name string, rrtype zone.RRType, was, now traffic.Answer) sampleEffect {
	f := sampleEffect{ImpactEffect: evidence.ImpactEffect{
		Kind: evidence.KindQuery, Zone: z.change.Name(), Name: z.change.Label(z.Before, name), Type: rrtype.String(),
		Before: string(was), After: string(now),
	}}
	if was == now {
		f.After = "different records"
	}
	// Replay cannot tell whether the other servers will answer for a name that is in use.
	if f.Harmful = was.Positive() && !now.Positive() || was == traffic.Answered && now == traffic.Delegated; !f.Harmful {
		return f
	}
	// Types share an effect unless the name has records of their own. Addresses always do.
	ofType := func(r zone.Record) bool { return r.Type == rrtype }
	if rrtype == zone.TypeA || rrtype == zone.TypeAAAA || !slices.ContainsFunc(recordsAt(z.change.Before, f.Name), ofType) {
		rrtype = 0
	}
	kept := slices.DeleteFunc(recordsAt(z.change.After, f.Name), func(r zone.Record) bool {
		return !ofType(r) && r.Type != zone.TypeNS && r.Type != zone.TypeCNAME && r.Type != zone.TypeALIAS
	})
	f.Cause, f.source = z.change.LossCause(z.Before, name), digest(rrtype, now == traffic.Delegated, kept)
	return f
}

// recordsAt returns a copy of the records that z, which may be nil, has for exactly name.
func recordsAt(z *edge.Zone, name string) []zone.Record {
	n, err := zone.ParseName(name)
	if z == nil || err != nil {
		return nil
	}
	return recordsIn(z.Config, n)
}

func recordsIn(z *zone.Zone, n zone.Name) (found []zone.Record) {
	all := z.Records
	i, _ := slices.BinarySearchFunc(all, n, func(r zone.Record, n zone.Name) int { return r.Name.Compare(n) })
	for ; i < len(all) && all[i].Name == n; i++ {
		found = append(found, all[i])
	}
	return found
}

// demand counts a zone's sampled queries.
type demand struct {
	names   map[string]int             // by name
	repeats map[string]bool            // names that were queried twice for one type
	labels  map[string]map[string]bool // by the name in reports
	targets map[string]bool            // names that the new records refer to
}

func (z *zoneRun) demand() *demand {
	if z.asked != nil {
		return z.asked
	}
	d := &demand{map[string]int{}, map[string]bool{}, map[string]map[string]bool{}, map[string]bool{}}
	types := map[string]map[uint16]bool{}
	for i := range z.sampledQueries {
		wire, qtype := z.sampledQueries[i].Question()
		name := traffic.NameOf(wire)
		d.names[name]++
		d.repeats[name] = addTo(types, name, qtype) < d.names[name]
		addTo(d.labels, z.change.Label(z.Before, name), name)
	}
	for _, e := range traffic.Learned(z.recorder, z.change.Before) {
		d.repeats[e.Name] = d.repeats[e.Name] || e.Type != 0
	}
	for _, r := range z.change.After.Config.Records {
		d.targets[r.Target().String()] = true
	}
	z.asked = d
	return d
}

// expectedLoss returns why nobody will miss the answer to a sampled query, or "". label is the
// name in reports.
func (z *zoneRun) expectedLoss(s *traffic.Sample, name, label string, rrtype zone.RRType) string {
	if z.change.Before == nil || z.change.After == nil || name == z.change.Name() || rrtype == zone.TypeMX {
		return ""
	}
	// A CNAME or delegation at this name is needed for the next renewal.
	if strings.HasPrefix(name, "_acme-challenge.") &&
		slices.ContainsFunc(recordsAt(z.change.Before, name), func(r zone.Record) bool { return r.Type == zone.TypeTXT }) {
		return "used ACME challenge"
	}
	switch d := z.demand(); {
	case s.Learned != nil, d.repeats[name]: // it has been asked more than once
	case d.targets[name] || z.Before.ZoneFor(name) != z.change.Before:
	case label != name && len(d.labels[label]) >= minRandomNames:
		return "names queried once"
	case d.names[name] == 1 && len(z.sampledQueries) >= minZoneQueries && s.Every <= maxNoiseEvery:
		return "queried once"
	}
	return ""
}
