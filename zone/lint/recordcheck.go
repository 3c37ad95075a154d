package lint

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/guardyn-edge/guardyn/zone"
)

// This file finds new DNS records that are valid but probably mistyped. Plans warn of
// them, and replay asks for consent if they replace an answer.

// RecordMistake is a new record that clients on the internet probably cannot use.
type RecordMistake struct {
	Record zone.Record
	// Code is the code of the plan's warning, and Message its text. Summary is a few words.
	Code, Message, Summary string
	// Replaces is set if the name had records that the new one replaces or joins.
	Replaces bool
}

// RecordMistakes compares two normalised versions of a zone. before is nil for a new zone. hosted reports
// whether a name is in a zone that the nodes serve.
func RecordMistakes(before, after *zone.Zone, hosted func(zone.Name) bool) (found []RecordMistake) {
	old := map[zone.Name][]zone.Record{}
	if before != nil {
		for _, r := range before.Records {
			old[r.Name] = append(old[r.Name], r)
		}
	}
	for _, r := range after.Records {
		was := old[r.Name]
		if r.Proxied || slices.ContainsFunc(was, func(o zone.Record) bool { return o.Type == r.Type && o.Content == r.Content && !o.Proxied }) {
			continue
		}
		switch target := r.Target(); {
		case private(r) && slices.ContainsFunc(was, public) && !slices.ContainsFunc(was, private):
			found = append(found, RecordMistake{r, "address_private", fmt.Sprintf(
				"the name had a public address, but %s is private, so clients on the internet cannot reach it; check the address", r.Content,
			), "private address", true})
		case r.Type != zone.TypePTR && !target.IsZero() && !knownTLD(target.String()) && !target.Under(after.Name) && !hosted(target):
			replaces := slices.ContainsFunc(was, func(o zone.Record) bool { return o.Type == r.Type || r.Type != zone.TypeMX && r.Type != zone.TypeSRV })
			found = append(found, RecordMistake{r, "target_unknown_tld", fmt.Sprintf(
				"the target %s is not under a known top-level domain, so it does not resolve; check its spelling", target,
			), "target under an unknown top-level domain", replaces})
		}
	}
	return found
}

// sharedSpace is the address space of carrier-grade NAT (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

func isAddress(r zone.Record) bool { return r.Type == zone.TypeA || r.Type == zone.TypeAAAA }

// private reports whether r answers with an address that is not routed on the internet.
func private(r zone.Record) bool {
	if !isAddress(r) || r.Proxied {
		return false
	}
	a, err := netip.ParseAddr(r.Content)
	return err == nil && (a.IsPrivate() || !a.IsGlobalUnicast() || sharedSpace.Contains(a))
}

func public(r zone.Record) bool { return r.Proxied || isAddress(r) && !private(r) }

// localTLDs are reserved, or commonly used in private networks.
var localTLDs = []string{
	"alt", "consul", "corp", "example", "home", "internal", "intranet", "invalid", "lan", "local", "localdomain", "localhost",
	"private", "svc", "test",
}

// IsTopLevel reports whether label is a public top-level domain.
func IsTopLevel(label string) bool {
	_, listed := publicsuffix.PublicSuffix(label)
	return listed
}

func knownTLD(name string) bool {
	suffix, listed := publicsuffix.PublicSuffix(name)
	return listed || strings.Contains(suffix, ".") || slices.Contains(localTLDs, suffix)
}
