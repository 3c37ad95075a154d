package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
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
		if i := slices.IndexFunc(set, isUnknownCritical); i >= 0 {
			return Failed.saying("%s has a critical CAA record with the unknown tag %q, which forbids every CA", owner, set[i].Tag).fix("delete that record")
		}
		tag, values := issueValues(set, wildcard)
		switch {
		case values == nil:
			return OK.saying("the CAA records of %s do not restrict issuance", owner)
		case issuer == "":
			return Skipped.saying("the CAA records of %s allow %s, but the CA's name in such records is not known", owner, list(values, ", "))
		case slices.ContainsFunc(values, func(v string) bool { return permits(v, issuer, order.Challenge) }):
			return OK.saying("the CAA records of %s allow %s", owner, issuer)
		}
		s := Failed.saying("the CAA records of %s (%s) do not allow %s to issue with %s", owner, list(values, ", "), issuer, order.Challenge)
		record := fmt.Sprintf("0 %s %q", tag, issuer)
		if h.delegated && dns.IsSubDomain(h.zone.String(), owner) {
			return h.publish(s.fix("allow the CA").run("gdn record add %s %s CAA %s", h.zone, quote(owner+"."), quote(record)))
		}
		return s.fix("at the DNS provider of %s, add the record: %[1]s. CAA %s", owner, record)
	}
	return OK.saying("no CAA record restricts issuance")
}

func isUnknownCritical(r *dns.CAA) bool {
	known := []string{"issue", "issuewild", "iodef", "issuemail", "issuevmc", "contactemail", "contactphone"}
	return r.Flag&128 != 0 && !slices.Contains(known, strings.ToLower(r.Tag))
}

// issueValues returns the tag that decides about a certificate, and its values (RFC 8659 §4.3).
func issueValues(set []*dns.CAA, wildcard bool) (tag string, values []string) {
	byTag := map[string][]string{}
	for _, r := range set {
		tag := strings.ToLower(r.Tag)
		byTag[tag] = append(byTag[tag], r.Value)
	}
	if tag = "issue"; wildcard && byTag["issuewild"] != nil {
		tag = "issuewild"
	}
	return tag, byTag[tag]
}

// permits reports whether the value of an issue record allows a CA and its challenge (RFC 8657 §4).
func permits(value, issuer, challenge string) bool {
	parts := strings.Split(value, ";")
	for _, parameter := range parts[1:] {
		key, methods, _ := strings.Cut(strings.Join(strings.Fields(parameter), ""), "=")
		if key == "validationmethods" && !slices.Contains(strings.Split(methods, ","), challenge) {
			return false
		}
	}
	return strings.EqualFold(strings.TrimSpace(parts[0]), issuer)
}
