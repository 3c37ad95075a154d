package doctor

import (
	"context"
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// LookupTXT returns the function with which a control plane finds the proofs of zones. It ignores
// the records behind a CNAME, and its errors do not name the resolvers.
func LookupTXT(resolvers []netip.AddrPort, n network.Network) func(context.Context, string) ([]string, error) {
	return func(ctx context.Context, name string) (texts []string, err error) {
		r := newResolver(resolvers, true)
		r.authoritative = true
		m, err := r.query(network.NewContext(ctx, n), name, dns.TypeTXT, true)
		if err != nil {
			return nil, err
		}
		for _, rr := range owned[*dns.TXT](m.Answer, name) {
			texts = append(texts, strings.ReplaceAll(strings.Join(rr.Txt, ""), `\"`, `"`))
		}
		return texts, nil
	}
}

// checkOwnership returns a failure if the zone is unverified.
func (z *zoneRun) checkOwnership(ctx context.Context) (_ Step, failed bool) {
	claim, err := z.API.Claim(ctx, z.zone.String())
	if err != nil || claim.Proof == nil {
		return Step{}, false // the next step reports a failing control plane
	}
	if claim.Obstacle != "" {
		return Failed.saying("another workspace's zone keeps %s from being verified", z.zone).fix("%s", claim.Obstacle), true
	}
	return Failed.saying("the workspace has not shown that it owns %s, so only an operator can publish the zone", z.zone).
		fix("add the record %s TXT %q at the domain's current DNS provider, or ask an operator to approve the zone", claim.Proof.Name, claim.Proof.Text).
		by(remedy.Prove).run("gdn zone prove %s", z.zone), true
}
