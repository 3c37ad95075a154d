package zoneverify

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/zone"
)

// saved answers queries from the saved records, with the lookup code that nodes use.
type saved struct {
	apex     zone.Name
	records  []zone.Record
	compiled *rrset.Zone
	// glue holds the name servers that are inside the zone delegated to them.
	glue map[zone.Name]bool
	// indirect holds the proxied and ALIAS records, whose addresses are not in the zone.
	indirect map[zone.Name][]zone.Record
}

func compile(z *zone.Zone) (*saved, error) {
	s := &saved{apex: z.Name, records: slices.Clone(z.Records), glue: map[zone.Name]bool{}, indirect: map[zone.Name][]zone.Record{}}
	slices.SortFunc(s.records, zone.Record.Compare)
	for i := range s.records {
		r := &s.records[i]
		if r.Type == zone.TypeCNAME && r.Name == z.Name && !r.Proxied {
			r.Type = zone.TypeALIAS
		}
		if r.Proxied || r.Type == zone.TypeALIAS {
			s.indirect[r.Name] = append(s.indirect[r.Name], *r)
		}
		if r.Type == zone.TypeNS && r.Name != z.Name && r.Target().Under(r.Name) {
			s.glue[r.Target()] = true
		}
	}
	var err error
	s.compiled, err = rrset.Compile(&zone.Zone{Name: z.Name, Settings: z.Settings, Records: s.records})
	return s, err
}

// relative returns the wire format of the labels before the apex.
func (s *saved) relative(n zone.Name) []byte {
	if n == s.apex {
		return nil
	}
	wire := make([]byte, rrset.MaxName+1)
	end, _ := dns.PackDomainName(strings.TrimSuffix(n.String(), s.apex.String()), wire, 0, nil, false) // a Name is valid
	return wire[:max(end-1, 0)]
}

func (s *saved) match(n zone.Name) rrset.Match { return s.compiled.Match(s.relative(n)) }

// exists reports whether n has records or descendants.
func (s *saved) exists(n zone.Name) bool {
	_, ok := s.compiled.Lookup(s.relative(n))
	return ok
}

// wildcard returns the name of the wildcard that would cover n, which does not exist.
func (s *saved) wildcard(n zone.Name) zone.Name {
	for !s.exists(n) {
		n = n.Parent()
	}
	return child("*", n)
}

func (s *saved) isGlue(k key) bool {
	return s.glue[k.name] && (k.rrtype == zone.TypeA || k.rrtype == zone.TypeAAAA)
}

// hidden reports whether a delegation or DNAME prevents a query from returning k.
func (s *saved) hidden(k key) bool {
	m := s.match(k.name)
	if m.Kind != rrset.Referral {
		return m.Kind == rrset.Redirect
	}
	return !s.isGlue(k) && !(m.At && (k.rrtype == zone.TypeNS || k.rrtype == zone.TypeDS))
}

// answer returns the records that a node would send for k, in any section.
func (s *saved) answer(k key) recordSet {
	m := s.match(k.name)
	node, ok := m.Node, m.Kind != rrset.NXDomain
	if m.Kind == rrset.Referral {
		node, ok = s.compiled.Lookup(s.relative(k.name))
	}
	if !ok || s.hidden(k) {
		return recordSet{}
	}
	packed, _ := s.compiled.Set(node, uint16(k.rrtype))
	// Each owner points to the question of a message.
	message, _ := new(dns.Msg).SetQuestion(k.name.String()+".", uint16(k.rrtype)).Pack()
	offset := len(message)
	message = append(message, packed.Data...)
	var records []dns.RR
	for range packed.Count {
		rr, next, err := dns.UnpackRR(message, offset)
		if err != nil {
			break // the missing records are reported as a difference
		}
		records, offset = append(records, rr), next
	}
	set, _ := collect(records, k)
	return set
}

// child returns the name label.parent, or the zero Name if that is too long.
func child(label string, parent zone.Name) zone.Name {
	n, _ := zone.ParseOwner(label + "." + parent.String())
	return n
}
