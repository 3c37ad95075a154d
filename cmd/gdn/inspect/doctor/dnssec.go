package doctor

import (
	"context"
	"errors"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// checkDNSSEC looks for DS records that validating resolvers cannot match.
func (z *zoneRun) checkDNSSEC(ctx context.Context) Step {
	apex := z.zone.String()
	m, err := z.resolver.lookup(ctx, apex, dns.TypeDS)
	if err != nil {
		return unchecked(err)
	}
	signing, err := z.API.DNSSEC(ctx, apex)
	if _, err := found(err); err != nil {
		return unchecked(err)
	}
	set := owned[*dns.DS](m.Answer, apex)
	if err == nil && len(signing.Keys) > 0 {
		return z.checkSigned(ctx, signing, set)
	}
	if set == nil {
		return OK.saying("the parent zone has no DS record")
	}
	const remove = "delete the DS records of %s at the registrar (turn DNSSEC off there)"
	keys, err := z.resolver.lookup(ctx, apex, dns.TypeDNSKEY)
	switch {
	case z.delegated || err == nil && owned[*dns.DNSKEY](keys.Answer, apex) == nil:
		return Failed.saying("the parent zone has a DS record, but the zone is not signed, so validating resolvers return SERVFAIL").fix(remove, apex)
	case err != nil:
		return unchecked(err)
	}
	switch _, err := z.resolver.query(ctx, apex, dns.TypeDNSKEY, true); {
	case errors.Is(err, errServerFailure):
		return Failed.saying("the zone's signatures fail validation, so validating resolvers return SERVFAIL").
			fix("repair DNSSEC at the DNS provider, or "+remove, apex)
	case err != nil:
		return unchecked(err)
	}
	const signedElsewhere = "another provider signs the zone; before you delegate it to the nodes, "
	s := OK.saying(signedElsewhere + "run gdn dnssec enable --provider-key or delete its DS records")
	s.plainObserved = signedElsewhere + "add its keys or delete its DS records"
	return s.by(remedy.ShowDNSSEC)
}

// hasOwnDS reports whether a DS set covers one of the nodes' keys.
func (z *zoneRun) hasOwnDS(d *client.DNSSEC, set []*dns.DS) bool {
	return slices.ContainsFunc(d.Keys, func(k client.DNSSECKey) bool {
		key, err := zonedns.ParseDNSKEY(z.zone, k.DNSKEY)
		return err == nil && slices.ContainsFunc(set, func(ds *dns.DS) bool { return key.Matches(z.zone, zonedns.DSOf(ds)) })
	})
}

// checkSigned checks a zone that the nodes sign against the DS set of its parent.
func (z *zoneRun) checkSigned(ctx context.Context, d *client.DNSSEC, set []*dns.DS) Step {
	matches := z.hasOwnDS(d, set)
	if missing, err := z.missingKey(ctx, d); err != nil {
		return unchecked(err)
	} else if missing != "" && set != nil {
		return Failed.saying("the zone's other provider has a key that the nodes do not publish, so resolvers would reject some answers during a move").
			fix("add every key of that provider").plainly("add the key %s", missing).by(remedy.EditDNSSEC).
			run("gdn dnssec enable %s --provider-key %s", z.zone, quote(missing))
	}
	status := func(s Step) Step {
		return s.fix("%s", d.Next).plainly("%s", d.NextPlain).by(remedy.ShowDNSSEC).run("gdn dnssec status %s", z.zone)
	}
	switch phase := zonedns.Phase(d.Phase); {
	case set != nil && !matches && z.delegated:
		return Failed.saying("the parent zone's DS records match none of the zone's keys, so validating resolvers return SERVFAIL").
			fix("at the registrar, delete them, or replace them with the one that this command shows").
			plainly("at the registrar, delete them, or replace them with the zone's own").by(remedy.ShowDNSSEC).run("gdn dnssec status %s", z.zone)
	case matches && len(d.BogusNameServers) > 0:
		return status(Failed.saying("validating resolvers reject answers from %s", list(d.BogusNameServers, ", ")))
	case phase == zonedns.MovingOut:
		// The parent may rightly have only the new provider's DS.
	case set != nil && !matches:
		return status(Warning.saying("the parent zone has no DS record for the nodes' key, so do not delegate the zone to them yet"))
	case matches:
		if _, err := z.resolver.query(ctx, z.zone.String(), dns.TypeDNSKEY, true); errors.Is(err, errServerFailure) {
			return status(Failed.saying("the parent zone has the right DS record, but the resolver cannot validate the zone; a name server may lack the keys"))
		} else if err != nil {
			return unchecked(err)
		}
		if phase == zonedns.Secure || phase == zonedns.AwaitingDS {
			return OK.saying("the zone is signed, and the parent zone has its DS record")
		}
	case phase == zonedns.AwaitingDS:
		return Warning.saying("the zone is signed, but resolvers do not validate it, because the parent zone has no DS record").
			fix("enter the DS record %s at the registrar", d.DS)
	}
	if d.WaitsUntil.IsZero() {
		return status(Warning.saying("the zone's keys are changing (%s)", d.Phase))
	}
	s := OK.saying("the zone's keys are changing (%s); gdn dnssec status shows when the next step follows", d.Phase)
	s.plainObserved = "the zone's keys are changing (" + d.Phase + ")"
	return s.by(remedy.ShowDNSSEC)
}

// missingKey returns a DNSKEY that another provider serves for the zone, and that the nodes lack.
func (z *zoneRun) missingKey(ctx context.Context, d *client.DNSSEC) (string, error) {
	if !z.elsewhere {
		return "", nil
	}
	m, err := z.resolver.lookup(ctx, z.zone.String(), dns.TypeDNSKEY)
	if err != nil {
		return "", err
	}
	for _, rr := range owned[*dns.DNSKEY](m.Answer, z.zone.String()) {
		key, err := zonedns.ParseDNSKEY(z.zone, rr.String())
		own := slices.ContainsFunc(d.Keys, func(k client.DNSSECKey) bool { return k.DNSKEY == key.String() })
		if err == nil && !own && !slices.Contains(d.ProviderKeys, key.String()) {
			return key.String(), nil
		}
	}
	return "", nil
}
