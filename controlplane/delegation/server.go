package delegation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	// catchUp is the time that a node gets for a version that has only just been published.
	catchUp = time.Second
	// maxKeys limits the keys that are read from a server, and maxVerifications the signatures that are
	// checked for one record set. Keys with colliding tags could otherwise use much CPU.
	maxKeys          = 16
	maxVerifications = 8
)

// answer is what one address of a name server has returned.
type answer struct {
	zonedns.Server
	// where tells the address from the name's others, without showing it. It completes Detail.
	where string
	// responded is set once a query has got a response.
	responded bool
	// node is set if the server has identified itself as one. proved is also set if it has a signature
	// of the nodes.
	node, proved bool
	// nameServers is the server's own NS set, which many resolvers prefer to the parent's.
	nameServers []string
	nsTTL       uint32
}

func (a *answer) fail(finding zonedns.Finding, detail string) { a.Finding, a.Detail = finding, detail }

// query fills in a. It leaves the finding empty if the server has answered for the zone.
func (s *survey) query(ctx context.Context, a *answer) {
	soa := s.readSOA(ctx, a)
	if soa == nil {
		return
	}
	if len(s.want.Keys) > 0 && !s.readKeys(ctx, a, soa) {
		return
	}
	ns := s.askApex(ctx, a, dns.TypeNS)
	if ns == nil {
		return
	}
	a.nameServers, a.nsTTL = nameServersIn(ns.Answer, s.apex())
	older := zonedns.SerialAfter(s.want.Serial, a.Serial)
	if a.proved && !older {
		return
	}
	a.node = s.isNode(ctx, a)
	a.proved = a.proved || a.node
	// The serial of a zone without keys rises with every version of the platform.
	if a.node && older && wait.Sleep(ctx, catchUp) {
		s.readSOA(ctx, a)
	}
}

// askApex returns an authoritative response, or sets the finding and returns nil.
func (s *survey) askApex(ctx context.Context, a *answer, qtype uint16) *dns.Msg {
	signatures := len(s.want.Keys) > 0 && qtype != dns.TypeNS
	m, err := s.exchange(ctx, a.Address, question(s.apex(), qtype, signatures))
	if err != nil {
		// A slow resolver may have used up the time of the check.
		end, limited := ctx.Deadline()
		a.Silent = ctx.Err() == nil && (!limited || time.Now().Before(end))
		a.fail(zonedns.Unreachable, "did not respond")
		return nil
	}
	a.responded = true
	switch {
	case m.Rcode != dns.RcodeSuccess:
		a.fail(zonedns.Lame, "returns "+cmp.Or(dns.RcodeToString[m.Rcode], "an error")+" for the zone")
	case !m.Authoritative:
		a.fail(zonedns.Lame, "is not authoritative for the zone")
	default:
		return m
	}
	return nil
}

func (s *survey) readSOA(ctx context.Context, a *answer) *dns.Msg {
	m := s.askApex(ctx, a, dns.TypeSOA)
	if m == nil {
		return nil
	}
	records := owned[*dns.SOA](m.Answer, s.apex())
	if records == nil {
		a.fail(zonedns.Lame, "has no SOA record for the zone")
		return nil
	}
	a.Serial = records[0].Serial
	return m
}

// isNode sends the query of package reachcheck. Other servers refuse or ignore it.
func (s *survey) isNode(ctx context.Context, a *answer) bool {
	name := reachcheck.Token + "." + s.apex()
	query := question(name, dns.TypeTXT, false)
	query.Question[0].Qclass = dns.ClassCHAOS
	m, err := s.exchange(ctx, a.Address, query)
	if err != nil {
		return false
	}
	want := reachcheck.Response(string(s.zone.ID), s.apex())
	return slices.ContainsFunc(owned[*dns.TXT](m.Answer, name), func(r *dns.TXT) bool { return slices.Contains(r.Txt, want) })
}

// readKeys validates the server's DNSKEY set and its SOA record. It returns false if the query fails.
func (s *survey) readKeys(ctx context.Context, a *answer, soa *dns.Msg) bool {
	m := s.askApex(ctx, a, dns.TypeDNSKEY)
	if m == nil {
		return false
	}
	keys := owned[*dns.DNSKEY](m.Answer, s.apex())
	keys = keys[:min(len(keys), maxKeys)]
	for _, k := range keys {
		a.Keys = append(a.Keys, k.KeyTag())
		a.KeyTTL = max(a.KeyTTL, k.Hdr.Ttl)
	}
	for _, k := range s.signersOf(m.Answer, dns.TypeDNSKEY, keys) {
		a.Anchors = append(a.Anchors, k.KeyTag())
	}
	for _, k := range s.signersOf(soa.Answer, dns.TypeSOA, keys) {
		a.Signers = append(a.Signers, k.KeyTag())
		a.proved = a.proved || s.isOwnKey(k)
	}
	return true
}

func (s *survey) isOwnKey(k *dns.DNSKEY) bool {
	ds := k.ToDS(dns.SHA256)
	if ds == nil {
		return false
	}
	return slices.ContainsFunc(s.want.Keys, func(own zonedns.Key) bool { return own.Matches(s.zone.Name, zonedns.DSOf(ds)) })
}

// signersOf returns the keys that have a valid signature over the apex set of a type.
func (s *survey) signersOf(section []dns.RR, rrtype uint16, keys []*dns.DNSKEY) (signers []*dns.DNSKEY) {
	set := slices.DeleteFunc(owned[dns.RR](section, s.apex()), func(rr dns.RR) bool { return rr.Header().Rrtype != rrtype })
	verifications := 0
	for _, sig := range owned[*dns.RRSIG](section, s.apex()) {
		if sig.TypeCovered != rrtype || !sig.ValidityPeriod(time.Now()) {
			continue
		}
		for _, k := range keys {
			if verifications == maxVerifications || k.KeyTag() != sig.KeyTag {
				continue
			}
			verifications++
			// Another provider may use an algorithm that only resolvers implement, such as Ed448.
			if err := sig.Verify(k, set); err == nil || errors.Is(err, dns.ErrAlg) {
				signers = append(signers, k)
			}
		}
	}
	return signers
}
