package snapshot

import (
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

// managedHost checks that a CA could validate host.
func (j *judge) managedHost(object string, host zone.Name, h zone.TLSHost) {
	if err := h.CheckName(host); err != nil {
		j.problem(object, "tls_name", "%v", err)
	}
	if h.ChallengeFor(host) != zone.ChallengeDNS {
		return
	}
	owner, err := zone.ParseName("_acme-challenge." + strings.TrimPrefix(host.String(), "*."))
	if err != nil {
		j.problem(object, "tls_name", "the name is too long for the dns-01 challenge")
		return
	}
	for _, r := range j.z.Records {
		// A CNAME does no harm. The issuer follows it, and on the nodes the challenge replaces it.
		if r.Type == zone.TypeNS && r.Name != j.z.Name && owner.Under(r.Name) {
			j.warn(object, "tls_challenge_delegated", "the %s record of %s can direct the CA away from the dns-01 challenge; remove the record", r.Type, r.Name)
			return
		}
	}
}
