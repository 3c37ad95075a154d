package dns

import (
	"bytes"
	"slices"

	mdns "github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	challengeLabel = "\x0f_acme-challenge"
	challengeTTL   = 1
)

func isChallengeName(name []byte) bool { return bytes.HasPrefix(name, []byte(challengeLabel)) }

// indexChallenges returns the value of derived.challenges.
func indexChallenges(s *zonedns.State) map[string][]zonedns.Challenge {
	index, apex := map[string][]zonedns.Challenge{}, zonedns.Apex(s.Name)
	for _, c := range s.Challenges {
		name := zonedns.Apex(c.Name)
		if !c.Name.Under(s.Name) {
			continue
		}
		index[name] = append(index[name], c)
		for ; len(name) > len(apex); name = name[1+name[0]:] {
			if _, ok := index[name]; !ok {
				index[name] = nil
			}
		}
	}
	return index
}

// answerChallenge answers from the zone's DNS-01 challenges, and reports whether it did. During a
// challenge, its name and that name's ancestors exist. Otherwise, a resolver that minimises query
// names would stop at NXDOMAIN (RFC 8020) or cache a wildcard's CNAME.
func (r *responder) answerChallenge(v *edge.View, z *edge.Zone, match rrset.Match, offset int) bool {
	// The target of a challenge's CNAME can have any name, and keeps its other types.
	owner := isChallengeName(r.name)
	mayHaveText := owner || r.query.qtype == mdns.TypeTXT
	hasRecords := match.Kind == rrset.Exact || match.Kind == rrset.Wildcard
	if match.Kind != rrset.NXDomain && (!mayHaveText || !hasRecords) {
		return false
	}
	managed := z.TLS.DNSChallenges(r.name)
	values, exists := challengesOf(z, r.state)[string(r.name)]
	if len(managed) == 0 && !exists {
		return false
	}
	if !owner {
		managed = nil // they are below the name
	}
	wantsText := len(managed)+len(values) > 0 && r.query.qtype == mdns.TypeTXT
	keepsAnswer := match.Kind == rrset.Exact || (match.Kind == rrset.Wildcard && !owner)
	if keepsAnswer && !wantsText {
		return false
	}
	r.message.authoritative, r.match = true, rrset.Match{Kind: rrset.Exact, Node: noNode}
	if !wantsText {
		r.deny(v, z, offset)
		return true
	}
	var saved rrset.Set
	if match.Kind == rrset.Exact {
		saved, _ = z.Records.Set(match.Node, mdns.TypeTXT)
	}
	var issued []zonedns.Challenge
	for _, value := range managed {
		issued = append(issued, zonedns.Challenge{Value: value})
	}
	r.addAnswer(z, withChallenges(saved, append(issued, values...)))
	return true
}

// withChallenges adds values to a copy of a TXT set, which may be empty or hold the records of other
// ACME clients. An RRset has a single TTL (RFC 2181 §5.2).
func withChallenges(saved rrset.Set, values []zonedns.Challenge) rrset.Set {
	set, ttl := rrset.Set{Data: slices.Clone(saved.Data), Count: saved.Count}, uint32(challengeTTL)
	if newest := values[len(values)-1]; newest.TTL != nil {
		ttl = *newest.TTL
	}
	if saved.Count > 0 {
		ttl = saved.TTL()
	}
	for _, c := range values {
		set = appendDistinct(set, mdns.TypeTXT, ttl, rrset.AppendStrings(nil, c.Value))
	}
	return set
}
