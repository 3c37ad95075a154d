package api

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func (h *Handler) dnssecRoutes() []*route {
	s := h.plane.Authority().DNSSEC
	view := func(pattern, summary string) route {
		return route{pattern: "/v1/zones/{zone}/" + pattern, access: forUsers, role: "viewer", scope: scopeRead, summary: summary}
	}
	change := func(pattern, summary string) route {
		return route{method: http.MethodPost, pattern: "/v1/zones/{zone}/" + pattern, access: forUsers, role: "editor", scope: scopePublish, summary: summary}
	}
	accept := change("delegation/accept", "End the problems of a zone that has lost its delegation, a name server or its DS on purpose")
	accept.scope = scopeEdit // it publishes nothing
	return []*route{
		read(view("dnssec", "Show a zone's signing keys, its DS record and the next step"), func(c *call) (client.DNSSEC, error) {
			return dnssecOf(s.Status(c.r.Context(), c.principal, c.param("zone")))
		}),
		write(change("dnssec/enable", "Start signing a published zone; needs the right to publish it"), func(c *call, in client.EnableDNSSEC) (client.DNSSEC, error) {
			return dnssecOf(s.Enable(c.r.Context(), c.principal, c.param("zone"), in.ProviderKeys))
		}),
		act(change("dnssec/roll", "Start to replace a zone's signing key; needs the right to publish it"), func(c *call) (client.DNSSEC, error) {
			return dnssecOf(s.Roll(c.r.Context(), c.principal, c.param("zone")))
		}),
		act(change("dnssec/disable", "Stop signing a zone once its DS is gone; needs the right to publish it"), func(c *call) (client.DNSSEC, error) {
			return dnssecOf(s.Disable(c.r.Context(), c.principal, c.param("zone")))
		}),
		act(change("dnssec/remove-provider-keys", "Drop another provider's keys once that is safe; needs the right to publish the zone"), func(c *call) (client.DNSSEC, error) {
			return dnssecOf(s.RemoveProviderKeys(c.r.Context(), c.principal, c.param("zone")))
		}),
		act(route{
			method: http.MethodPost, pattern: "/v1/dnssec/{name}/vouch", access: forOperators,
			summary: "Let a zone's DNSSEC phase end without the name servers that cannot be checked",
		}, func(c *call) (client.DNSSEC, error) {
			return dnssecOf(s.Vouch(c.r.Context(), c.principal, c.param("name")))
		}),
		read(view("delegation", "Check the name servers that a zone's parent delegates to"), h.checkDelegation),
		act(accept, func(c *call) (*client.Delegation, error) {
			d, err := s.AcceptDelegation(c.r.Context(), c.principal, c.param("zone"))
			return delegationOf(d, c.principal), err
		}),
		read(view("serial", "Show a zone's serial, and those of its secondaries"), func(c *call) (client.ZoneSerial, error) {
			return serialOf(s.Serial(c.r.Context(), c.principal, c.param("zone")))
		}),
		write(change("serial", "Raise a published zone's serial; needs the right to publish it"), func(c *call, in client.RaiseSerial) (client.ZoneSerial, error) {
			st, err := s.RaiseSerial(c.r.Context(), c.principal, c.param("zone"), in.After)
			return serialOf(st.Row, err)
		}),
		read(route{
			pattern: "/v1/dns-secrets", access: forOperators, query: []string{"limit", "cursor"},
			summary: "List the encrypted DNSSEC and TSIG keys, by zone",
		}, h.listDNSSecrets),
		write(route{
			method: http.MethodPut, pattern: "/v1/dns-secrets/{name}", access: forOperators,
			summary: "Replace a zone's encrypted DNSSEC and TSIG keys with other encryptions of them",
		}, func(c *call, in client.ResealDNS) (client.ZoneSerial, error) {
			return serialOf(s.Reseal(c.r.Context(), c.principal, c.param("name"), in.Replacements))
		}),
	}
}

func (h *Handler) listDNSSecrets(c *call) (none client.Page[client.DNSSecrets], err error) {
	rows, recipient, err := h.plane.Authority().DNSSEC.Sealed(c.r.Context(), c.principal)
	if err != nil {
		return none, err
	}
	page, err := c.page()
	if err != nil {
		return none, err
	}
	return pageOf(cut(rows, func(r zonedns.Row) string { return r.Name.String() }, page), func(r zonedns.Row) client.DNSSecrets {
		out := client.DNSSecrets{Zone: r.Name.String(), Recipient: recipient}
		for sealed := range r.SealedSecrets() {
			out.Sealed = append(out.Sealed, *sealed)
		}
		return out
	}), nil
}

func serialOf(r zonedns.Row, err error) (client.ZoneSerial, error) {
	out := client.ZoneSerial{Zone: r.Name.String(), Serial: r.Head.Serial}
	if !r.Head.SignedAt.IsZero() {
		_, out.SignaturesExpire = r.Head.Validity()
	}
	for _, a := range r.Secondaries() {
		o := r.Progress.Secondaries[a]
		out.Secondaries = append(out.Secondaries, client.Secondary{Address: a.String(), Serial: o.Serial, Current: o.Has(r.Head.Serial), Error: o.Error})
	}
	return out, err
}

func dnssecOf(st authority.Status, err error) (client.DNSSEC, error) {
	d, parent := &st.DNSSEC, &st.Progress.Parent
	advice := st.Advice()
	out := client.DNSSEC{
		Zone: st.Name.String(), Phase: d.Shown().String(), Next: advice.Text, NextPlain: advice.Plain,
		Action: string(advice.Action), Mismatch: st.Mismatched(),
		WaitsUntil: advice.Until.UTC(), LaggingNodes: len(st.Lag.Nodes),
	}
	if d.Since != 0 {
		out.Since = d.Since.Time()
	}
	for _, a := range st.Lag.Secondaries {
		out.LaggingSecondaries = append(out.LaggingSecondaries, a.String())
	}
	if !d.Signed() {
		return out, err
	}
	out.Delegation = string(st.Progress.Delegation.State())
	out.BogusNameServers = st.Bogus()
	for _, k := range d.Keys {
		key := client.DNSSECKey{Tag: k.Tag(), Active: k.Tag() == d.Active, DNSKEY: k.DNSKEY.String(), DS: k.DS(st.Name).String()}
		out.Keys = append(out.Keys, key)
		if key.Active && st.OffersDS() {
			out.DS = key.DS
		}
	}
	for _, k := range d.ProviderKeys {
		out.ProviderKeys = append(out.ProviderKeys, k.String())
	}
	for _, ds := range parent.DS {
		out.ParentDS = append(out.ParentDS, ds.String())
	}
	out.ParentCheckedAt, out.ParentError = parent.At.UTC(), parent.Error
	return out, err
}
