package snapshot

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/mailpolicy"
	"github.com/guardyn-edge/guardyn/zone"
)

// mailPolicies warns of SPF, DKIM and DMARC records that receivers cannot use. rs holds all the
// records of one name.
func (j *judge) mailPolicies(rs []zone.Record) {
	counts := map[string]int{}
	for i := range rs {
		r := &rs[i]
		policy := mailpolicy.Of(*r)
		if policy == "" {
			continue
		}
		if counts[policy]++; counts[policy] == 2 {
			j.warn(j.label(r), "mail_policy_duplicate", "the name has more than one %s, which is invalid; keep only one", policy)
		}
		for _, t := range mailpolicy.SPFTargets(*r) {
			if found, end := j.follow(t, j.isServedCNAME); end == endsInZone && !slices.ContainsFunc(found, mailpolicy.IsSPF) {
				j.warn(j.label(r), "spf_target_missing", "the SPF policy refers to %s, which has no SPF record in this zone, "+
					"so checks end in permerror (RFC 7208 §5.2, §6.1); add a v=spf1 TXT record there, or correct the name", t)
			}
		}
	}
}
