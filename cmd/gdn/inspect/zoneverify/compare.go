package zoneverify

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

type comparison struct {
	Report
	saved    *saved
	provider *provider
}

func compare(s *saved, p *provider) *Report {
	c := &comparison{saved: s, provider: p, Report: Report{Zone: s.apex.String(), Server: p.Address, Queries: len(p.questions)}}
	keys := slices.AppendSeq(slices.Clone(p.questions), maps.Keys(p.sets))
	for _, r := range s.records {
		keys = append(keys, key{r.Name, r.Type})
	}
	slices.SortFunc(keys, key.compare)
	for _, k := range slices.Compact(keys) {
		c.compareSet(k)
	}
	return &c.Report
}

func add(list *[]Finding, code string, k key, theirs, ours []string) {
	*list = append(*list, Finding{code, k.name.String(), k.rrtype.String(), messages[code], theirs, ours})
}

func (c *comparison) compareSet(k key) {
	if err := c.provider.failed[k]; err != nil {
		add(&c.Differences, "unanswered", k, nil, nil)
		c.Differences[len(c.Differences)-1].Message += ": " + err.Error()
		return
	}
	theirs, ours := c.provider.sets[k], c.saved.answer(k)
	same := slices.Equal(theirs.data, ours.data)
	exists := c.saved.exists(k.name)
	indirect := c.saved.indirect[k.name]
	switch {
	case c.saved.hidden(k) && len(theirs.data) == 0:
		add(&c.Expected, "hidden", k, nil, nil)
	case k.name == c.saved.apex && c.compareApex(k, theirs, ours):
	case len(indirect) > 0 && k.rrtype == indirect[0].Type:
		c.compareIndirect(k, indirect)
	case k.rrtype.Proxiable() && slices.ContainsFunc(indirect, func(r zone.Record) bool { return supplies(r, k.rrtype) }):
	case len(indirect) > 0 && k.rrtype == zone.TypeHTTPS && len(ours.data) == 0 && c.providerProxies(indirect):
		// A provider that proxies a name may advertise its proxy's protocols.
	case !exists && (len(theirs.data) == 0 || same || c.fromWildcard(k, theirs)):
	case same && len(ours.data) == 0:
	case same:
		c.Matched++
		if theirs.ttl != ours.ttl {
			add(&c.Expected, "ttl", k, []string{fmt.Sprint("ttl ", theirs.ttl)}, []string{fmt.Sprint("ttl ", ours.ttl)})
		}
	case len(ours.data) > 0 && len(indirect) > 0 && indirect[0].Proxied && (k.rrtype == zone.TypeHTTPS || k.rrtype == zone.TypeSVCB):
		add(&c.Expected, "proxied_binding", k, theirs.data, ours.data)
	case len(ours.data) == 0:
		add(&c.Differences, "only_provider", k, theirs.data, nil)
	case len(theirs.data) == 0:
		add(&c.Differences, "only_guardyn", k, nil, ours.data)
	case splitOnly(k, theirs, ours):
		add(&c.Expected, "txt_split", k, theirs.data, ours.data)
	default:
		add(&c.Differences, "data_differs", k, theirs.data, ours.data)
	}
}

// supplies reports whether the proxied or ALIAS record r stands for the provider's records of type t.
func supplies(r zone.Record, t zone.RRType) bool {
	return zone.AliasType(r) == 0 || zone.AliasType(r) == t || t == zone.TypeCNAME
}

// compareApex reports whether k belongs to the provider rather than to the zone's data.
func (c *comparison) compareApex(k key, theirs, ours recordSet) bool {
	switch {
	case k.rrtype == zone.TypeSOA:
		add(&c.Expected, "soa", k, theirs.data, nil)
	case k.rrtype == typeDNSKEY && len(theirs.data) > 0:
		add(&c.Warnings, "dnssec_signed", k, nil, nil)
	case k.rrtype != zone.TypeNS:
		return false
	case len(ours.data) == 0:
		add(&c.Warnings, "ns_missing", k, theirs.data, nil)
	case slices.Equal(theirs.data, ours.data):
		c.Matched++
		add(&c.Warnings, "ns_unchanged", k, theirs.data, ours.data)
	default:
		add(&c.Expected, "apex_ns", k, theirs.data, ours.data)
	}
	return true
}

// fromWildcard reports whether a wildcard, which is compared separately, explains the provider's
// answer for a name that is not saved.
func (c *comparison) fromWildcard(k key, theirs recordSet) bool {
	wildcard := c.saved.wildcard(k.name)
	return wildcard != k.name && slices.Equal(c.provider.sets[key{wildcard, k.rrtype}].data, theirs.data)
}

// addresses returns the provider's CNAME target or addresses for a name, and the saved content.
func (c *comparison) addresses(records []zone.Record) (theirs, ours []string) {
	for _, t := range []zone.RRType{zone.TypeA, zone.TypeAAAA, zone.TypeCNAME} {
		if slices.ContainsFunc(records, func(r zone.Record) bool { return supplies(r, t) }) {
			theirs = append(theirs, c.provider.sets[key{records[0].Name, t}].data...)
		}
	}
	for _, r := range records {
		ours = append(ours, r.Content)
	}
	return theirs, ours
}

func (c *comparison) providerProxies(records []zone.Record) bool {
	return records[0].Proxied && !slices.Equal(c.addresses(records))
}

// compareIndirect compares all the address records of a proxied name or an alias.
func (c *comparison) compareIndirect(k key, records []zone.Record) {
	theirs, ours := c.addresses(records)
	_, theirsIsName := c.provider.sets[key{k.name, zone.TypeCNAME}]
	switch {
	case len(theirs) == 0 && c.provider.failed[key{k.name, zone.TypeA}] != nil:
	case len(theirs) == 0:
		add(&c.Differences, "only_guardyn", k, nil, ours)
	case c.providerProxies(records):
		add(&c.Expected, "proxied_other", k, theirs, ours)
	case records[0].Proxied:
		add(&c.Expected, "proxied", k, theirs, ours)
	case theirsIsName && !slices.Equal(theirs, ours):
		add(&c.Differences, "data_differs", k, theirs, ours)
	default:
		add(&c.Expected, "alias", k, theirs, ours)
	}
}

// splitOnly reports whether two TXT sets differ only in string boundaries that clients ignore. That
// is so for mail policies and for long values, but not for DNS-SD (RFC 6763 §6.3).
func splitOnly(k key, theirs, ours recordSet) bool {
	if k.rrtype != zone.TypeTXT || !slices.Equal(theirs.joined, ours.joined) {
		return false
	}
	name := k.name.String()
	if strings.Contains(name, "._tcp.") || strings.Contains(name, "._udp.") {
		return false
	}
	return strings.Contains(name, "._domainkey.") || !slices.ContainsFunc(ours.joined, func(text string) bool {
		unsplit := slices.Contains(theirs.data, text) && slices.Contains(ours.data, text)
		return !unsplit && len(text) <= 255 && !strings.HasPrefix(strings.ToLower(text), "v=")
	})
}
