package zoneverify

import (
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/zone"
)

const typeDNSKEY = zone.RRType(dns.TypeDNSKEY)

// The types to look for, most likely first. Any query also reveals a CNAME or a delegation.
var (
	hostTypes    = []zone.RRType{zone.TypeA, zone.TypeAAAA, zone.TypeMX, zone.TypeTXT, zone.TypeCAA, zone.TypeHTTPS}
	serviceTypes = []zone.RRType{zone.TypeTXT, zone.TypeSRV, zone.RRType(dns.TypeTLSA)}
	reverseTypes = []zone.RRType{zone.TypePTR, zone.TypeTXT}
	apexTypes    = []zone.RRType{zone.TypeSOA, zone.TypeNS, typeDNSKEY, zone.TypeDNAME, zone.RRType(dns.TypeNAPTR), zone.RRType(dns.TypeSSHFP)}
)

// wellKnown lists names that many zones have.
var wellKnown = strings.Fields(`
	www mail smtp imap webmail ftp api app blog shop vpn autodiscover autoconfig mta-sts
	_dmarc _mta-sts _smtp._tls _acme-challenge default._bimi
	default._domainkey dkim._domainkey google._domainkey k1._domainkey mail._domainkey
	s1._domainkey s2._domainkey selector1._domainkey selector2._domainkey
	_autodiscover._tcp _imaps._tcp _submission._tcp _caldavs._tcp _carddavs._tcp
	_sip._tcp _sip._udp _sip._tls _sipfederationtls._tcp _xmpp-client._tcp _xmpp-server._tcp`)

func (s *saved) isReverse() bool {
	return strings.HasSuffix(s.apex.String(), ".in-addr.arpa") || strings.HasSuffix(s.apex.String(), ".ip6.arpa")
}

func (s *saved) commonTypes(n zone.Name) []zone.RRType {
	switch {
	case strings.Contains("."+n.In(s.apex), "._"):
		return serviceTypes
	case s.isReverse():
		return reverseTypes
	}
	return hostTypes
}

// questions returns the queries for every saved set, and for sets that an import may have missed.
func (s *saved) questions(extra []zone.Name) []key {
	all := map[key]bool{}
	add := func(n zone.Name, types ...zone.RRType) {
		for _, t := range types {
			if k := (key{n, t}); !n.IsZero() && !s.hidden(k) {
				all[k] = true
			}
		}
	}
	names := map[zone.Name]bool{s.apex: true}
	for _, r := range s.records {
		if r.Type != zone.TypeALIAS {
			add(r.Name, r.Type)
		}
		if r.Type == zone.TypeNS && r.Name != s.apex {
			add(r.Name, zone.TypeDS)
		}
		if target := r.Target(); target.Under(s.apex) {
			extra = append(extra, target)
		}
		// A reverse zone has too many empty non-terminals to query.
		for n := r.Name; !names[n] && (n == r.Name || !s.isReverse()); n = n.Parent() {
			names[n] = true
		}
	}
	for n := range names {
		types := s.commonTypes(n)
		if !n.IsWildcard() && !s.isReverse() {
			add(child("*", n), types[0])
		}
		if len(s.answer(key{n, zone.TypeCNAME}).data) > 0 {
			types = types[:1] // a CNAME excludes other types; this shows what replaces it
		}
		add(n, types...)
	}
	for n := range s.indirect {
		add(n, zone.TypeA, zone.TypeAAAA)
	}
	add(s.apex, apexTypes...)
	extra = append(extra, child("*", s.apex))
	for _, label := range wellKnown {
		if !s.isReverse() {
			extra = append(extra, child(label, s.apex))
		}
	}
	for _, n := range extra {
		if !n.IsZero() && s.match(n).Kind != rrset.Exact {
			add(n, s.commonTypes(n)...)
		}
	}
	return slices.SortedFunc(maps.Keys(all), key.compare)
}
