package dnsupdate

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/text/lazyregexp"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

// View is the zone that an update runs on.
type View struct {
	// Published is the zone in the live version. Live also has the logged updates, and Next all
	// unfinished changes.
	Published, Live, Next *zone.Zone
	// Acknowledged is Live with the delayed updates. If it is set, prerequisites see it instead of Next,
	// because a waiting change of a person may never be published.
	Acknowledged *zone.Zone
	State        *zonedns.State
	// Outdated means that nodes may serve other records than Live, so that no update is needless.
	Outdated bool
	// Unnumbered means that Next has an update that the serial of State does not cover.
	Unnumbered bool
}

// withoutWaiting returns v as it would be if people's waiting changes were cancelled.
func (v *View) withoutWaiting() *View {
	if v.Acknowledged != nil {
		v = new(*v)
		v.Next = v.Acknowledged
	}
	return v
}

// challengeValue matches the TXT contents that are equal to their only string.
var challengeValue = lazyregexp.New(`^[ !#-\[\]-~]{1,255}$`)

// digestValue matches the value of a DNS-01 challenge (RFC 8555 §8.4).
var digestValue = lazyregexp.New(`^[\w-]{43}$`)

// isChallenge reports whether a new record lives only in the State, until it expires. Other values at
// the name of a challenge are ordinary records, unless they would then hide a wildcard.
func (v *View) isChallenge(r zone.Record) bool {
	if !isChallengeSet(r.Name, r.Type) || !challengeValue().MatchString(r.Content) {
		return false
	}
	return digestValue().MatchString(r.Content) || underWildcard(v.Next, r.Name)
}

func isChallengeSet(name zone.Name, t zone.RRType) bool {
	return t == zone.TypeTXT && strings.HasPrefix(name.String(), "_acme-challenge.")
}

// challenges returns the values of a record set that are in the State.
func (v *View) challenges(name zone.Name, t zone.RRType) (values []string) {
	for _, c := range v.State.Challenges {
		if c.Name == name && t == zone.TypeTXT {
			values = append(values, c.Value)
		}
	}
	return values
}

// generated reports whether nodes serve a record set that the zone does not store in that form.
func (v *View) generated(name zone.Name, t zone.RRType) bool {
	switch uint16(t) {
	case dns.TypeSOA:
		return name == v.Next.Name
	case dns.TypeDNSKEY:
		return name == v.Next.Name && v.State.DNSSEC.Signed()
	case dns.TypeA, dns.TypeAAAA:
		return computes(v.Next, name)
	}
	return false
}

// visible returns the stored records that nodes serve as they are. A prerequisite must not be able
// to test a guess of an origin's address.
func (v *View) visible(name zone.Name, t zone.RRType) []zone.Record {
	if t.Proxiable() && computes(v.Next, name) {
		return nil
	}
	return recordsAt(v.Next, name, t)
}

// exists reports whether a record set exists. With change.AnyType, it reports whether the name is in use.
func (v *View) exists(name zone.Name, t zone.RRType) bool {
	if t == change.AnyType && (name == v.Next.Name || v.generated(name, zone.TypeA) || v.challenges(name, zone.TypeTXT) != nil) {
		return true
	}
	return v.generated(name, t) || len(v.visible(name, t)) > 0 || v.challenges(name, t) != nil
}

// hasSOA reports whether rr is the zone's SOA record. While a change is on its way, no serial matches.
func (v *View) hasSOA(name zone.Name, rr *dns.SOA) bool {
	s := v.Next.EffectiveSOA()
	same := func(received, own string) bool {
		return zoneimport.Owner(&dns.RR_Header{Name: received}) == zoneimport.Owner(&dns.RR_Header{Name: own})
	}
	numbered := !v.Unnumbered && slices.Equal(v.Next.Records, v.Live.Records) && zonedns.ContentHash(v.Published) == v.State.Head.Content
	return numbered && name == v.Next.Name && rr.Serial == v.State.Head.Serial && same(rr.Ns, s.MName.String()) && same(rr.Mbox, s.RName.String()) &&
		[4]uint32{rr.Refresh, rr.Retry, rr.Expire, rr.Minttl} == [4]uint32{s.Refresh, s.Retry, s.Expire, s.Minimum}
}

// set identifies a record set. Its type can be change.AnyType.
type set struct {
	name zone.Name
	t    zone.RRType
}

// check tests the prerequisites (RFC 2136 §3.2). It returns the conditions that test their stored
// part again at the change's turn.
func (v *View) check(prerequisites []dns.RR) (conditions []change.Op, err error) {
	v = v.withoutWaiting()
	var order []set
	wanted, soaDiffers := map[set][]string{}, false
	for _, rr := range prerequisites {
		h := rr.Header()
		s := set{zoneimport.Owner(rr), zone.RRType(h.Rrtype)}
		switch soa, isSOA := rr.(*dns.SOA); {
		case h.Ttl != 0:
			return nil, errFormat
		case !s.name.Under(v.Next.Name):
			return nil, errNotZone
		case h.Class == dns.ClassINET && isSOA:
			soaDiffers = soaDiffers || !v.hasSOA(s.name, soa)
		case h.Class == dns.ClassINET:
			r, _ := recordOf(s.name, rr) // an invalid record has no content, and so matches none
			if wanted[s] == nil {
				order = append(order, s)
			}
			wanted[s] = append(wanted[s], r.Content)
		case h.Class != dns.ClassANY && h.Class != dns.ClassNONE, h.Rdlength != 0:
			return nil, errFormat
		case v.exists(s.name, s.t) != (h.Class == dns.ClassANY):
			return nil, unmet(h)
		case len(recordsAt(v.Next, s.name, s.t)) > 0 == (h.Class == dns.ClassANY):
			conditions = append(conditions, change.Condition(itemOf(s.name, s.t), h.Class == dns.ClassANY))
		}
	}
	for _, s := range order {
		stored, have := v.visible(s.name, s.t), v.challenges(s.name, s.t)
		for _, r := range stored {
			have = append(have, r.Content)
		}
		if s.t == change.AnyType || !slices.Equal(distinct(have), distinct(wanted[s])) {
			return nil, Error(dns.RcodeNXRrset)
		}
		c := change.Condition(itemOf(s.name, s.t), len(stored) > 0)
		c.IfValue = &change.Value{Records: slices.Clone(stored)} // later updates modify the view
		conditions = append(conditions, c)
	}
	if soaDiffers {
		return nil, Error(dns.RcodeNXRrset)
	}
	return conditions, nil
}

func distinct(values []string) []string { return slices.Compact(slices.Sorted(slices.Values(values))) }

// unmet returns the response code for a failed prerequisite without data (RFC 2136 §3.2.4).
func unmet(h *dns.RR_Header) Error {
	switch {
	case h.Class == dns.ClassANY && h.Rrtype == dns.TypeANY:
		return dns.RcodeNameError
	case h.Class == dns.ClassANY:
		return dns.RcodeNXRrset
	case h.Rrtype == dns.TypeANY:
		return dns.RcodeYXDomain
	}
	return dns.RcodeYXRrset
}
