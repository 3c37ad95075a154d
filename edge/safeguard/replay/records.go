package replay

import (
	"slices"

	"github.com/guardyn-edge/guardyn/edge/dns"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/lint"
	"github.com/guardyn-edge/guardyn/zone/mailpolicy"
)

// reportRecords reports changes that need no samples. Resolvers cache these records, and a quiet
// zone may see no query for hours.
func (z *zoneRun) reportRecords(comparer *dns.Comparer) {
	if z.change.Before == nil || z.change.After == nil {
		return
	}
	was, now := z.change.Before.Config, z.change.After.Config
	if slices.Equal(was.Records, now.Records) {
		return
	}
	inOtherZone := func(n zone.Name) bool { return z.After.ZoneFor(n.String()) != z.change.After }
	for _, c := range mailpolicy.Compare(was, now, inOtherZone) {
		f := z.recordChange(c.Name, zone.TypeTXT, c.Policy, c.Text())
		f.Cause, f.Harmful = evidence.CauseMailPolicy, c.Breaks()
		z.add(f)
	}
	for _, m := range lint.RecordMistakes(was, now, func(n zone.Name) bool { return z.After.ZoneFor(n.String()) != nil }) {
		if m.Replaces {
			f := z.recordChange(m.Record.Name, m.Record.Type, m.Record.Type.String()+" answer", m.Summary)
			f.Harmful = true
			z.add(f)
		}
	}
	for i, r := range was.Records {
		if i > 0 && was.Records[i-1].Name == r.Name && was.Records[i-1].Type == r.Type || z.After.ZoneFor(r.Name.String()) != z.change.After {
			continue
		}
		switch {
		case r.Type == zone.TypeMX && !r.Target().IsZero():
			z.checkMail(comparer, r.Name)
		case r.Type == zone.TypeNS && !slices.Equal(contentsOf(was, r), contentsOf(now, r)):
			after := "different name servers"
			if contentsOf(now, r) == nil {
				after = "none"
			}
			z.add(z.recordChange(r.Name, r.Type, "name servers", after))
		}
	}
}

// contentsOf returns the contents of the records in z with the name and type of like.
func contentsOf(z *zone.Zone, like zone.Record) (contents []string) {
	for _, r := range recordsIn(z, like.Name) {
		if r.Type == like.Type {
			contents = append(contents, r.Content)
		}
	}
	return contents
}

func (z *zoneRun) recordChange(name zone.Name, rrtype zone.RRType, before, after string) sampleEffect {
	return sampleEffect{
		ImpactEffect: evidence.ImpactEffect{
			Kind: evidence.KindQuery, Zone: z.change.Name(), Name: name.String(), Type: rrtype.String(), Before: before, After: after,
		},
		source: digest(rrtype, before, after, contentsOf(z.change.After.Config, zone.Record{Name: name, Type: rrtype})),
	}
}

// checkMail reports a name that loses its last usable MX record.
func (z *zoneRun) checkMail(comparer *dns.Comparer, name zone.Name) {
	wire, ok := rrset.AppendWire(nil, name.String())
	if !ok {
		return
	}
	was, now, _ := comparer.Compare(z.Before, z.After, wire, uint16(zone.TypeMX))
	if f := z.answerChange(name.String(), zone.TypeMX, was, now); f.Harmful {
		f.Before = "MX records"
		z.add(f)
	}
}
