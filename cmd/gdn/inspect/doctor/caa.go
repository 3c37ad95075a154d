package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/syntax/caa"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// checkCAA checks that the CAA records that apply to a managed certificate allow the CA. They are
// those of the closest name that has any (RFC 8659 §3).
func (h *host) checkCAA(ctx context.Context, order *client.Certificate) Step {
	name, wildcard := h.tlsName, h.tlsName.IsWildcard()
	if wildcard {
		name = name.Parent()
	}
	for ; !name.IsZero(); name = name.Parent() {
		m, err := h.resolver.lookup(ctx, name.String(), dns.TypeCAA)
		if err != nil {
			return unchecked(err)
		}
		set := records[*dns.CAA](m.Answer)
		if set == nil {
			continue
		}
		owner, issuer := plain(set[0].Hdr.Name), h.nodes.CAAIssuer // after any CNAME
		if i := slices.IndexFunc(set, caa.UnknownCritical); i >= 0 {
			return Failed.saying("%s has a critical CAA record with the unknown tag %q, which forbids every CA", owner, set[i].Tag).fix("delete that record")
		}
		tag, values := caa.IssueValues(set, wildcard)
		switch {
		case values == nil:
			return OK.saying("the CAA records of %s do not restrict issuance", owner)
		case issuer == "":
			return Skipped.saying("the CAA records of %s allow %s, but the CA's name in such records is not known", owner, list(values, ", "))
		case caa.Permits(values, issuer, order.Challenge):
			return OK.saying("the CAA records of %s allow %s", owner, issuer)
		}
		s := Failed.saying("the CAA records of %s (%s) do not allow %s to issue with %s", owner, list(values, ", "), issuer, order.Challenge)
		record := fmt.Sprintf("0 %s %q", tag, issuer)
		if h.delegated && dns.IsSubDomain(h.zone.String(), owner) {
			return h.publish(s.fix("allow the CA").plainly("add the record %s CAA %s", owner, record).by(remedy.EditRecords).
				run("gdn record add %s %s CAA %s", h.zone, quote(owner+"."), quote(record)))
		}
		return s.fix("at the DNS provider of %s, add the record: %[1]s. CAA %s", owner, record)
	}
	return OK.saying("no CAA record restricts issuance")
}
