package zoneverify

import (
	"cmp"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// key identifies a query or an RRset.
type key struct {
	name   zone.Name
	rrtype zone.RRType
}

func keyOf(rr dns.RR) key { return key{zoneimport.Owner(rr), zone.RRType(rr.Header().Rrtype)} }

func (k key) compare(o key) int {
	return cmp.Or(k.name.Compare(o.name), cmp.Compare(k.rrtype, o.rrtype))
}

// recordSet is an RRset in a form that can be compared.
type recordSet struct {
	data   []string // normalised content, sorted
	joined []string // for TXT, each record's strings concatenated, sorted
	ttl    uint32
}

// collect returns the records of a section that belong to k.
func collect(section []dns.RR, k key) (recordSet, error) {
	var s recordSet
	for _, rr := range section {
		if keyOf(rr) != k {
			continue
		}
		content, err := contentOf(rr)
		if err != nil {
			return recordSet{}, err
		}
		if len(s.data) == 0 || rr.Header().Ttl < s.ttl {
			s.ttl = rr.Header().Ttl
		}
		s.data = append(s.data, content)
		if txt, ok := rr.(*dns.TXT); ok {
			s.joined = append(s.joined, strings.Join(txt.Txt, ""))
		}
	}
	slices.Sort(s.data)
	slices.Sort(s.joined)
	s.data = slices.Compact(s.data)
	return s, nil
}

// contentOf returns rr's data as gdn record list shows it, with names in lower case.
func contentOf(rr dns.RR) (string, error) {
	if _, ok := rr.(*dns.SOA); ok {
		return strings.TrimPrefix(rr.String(), rr.Header().String()), nil
	}
	generic, err := zoneimport.Generic(rr)
	if err != nil {
		return "", err
	}
	if content, err := zone.ParseContent(zone.RRType(rr.Header().Rrtype), generic); err == nil {
		return content, nil
	}
	return generic, nil // data that cannot be saved is still a difference
}
