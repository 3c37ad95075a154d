package api

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/controlplane/authority"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
)

func (h *Handler) dnssecRoutes() []*route {
	if h.plane.Authority() == nil {
		return nil
	}
	s := h.plane.Authority().DNSSEC
	view := func(pattern, summary string) route {
		return route{pattern: "/v1/zones/{zone}/" + pattern, access: forUsers, role: "viewer", scope: scopeRead, summary: summary}
	}
	change := func(pattern, summary string) route {
		return route{method: http.MethodPost, pattern: "/v1/zones/{zone}/" + pattern, access: forUsers, role: "editor", scope: scopePublish, summary: summary}
	}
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

func (h *Handler) listDNSSecrets(c *call) (none Page[client.DNSSecrets], err error) {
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
	out := client.DNSSEC{
		Zone: st.Name.String(), Phase: d.Phase.String(), Next: nextStep(&st), Mismatch: st.Mismatched(),
		WaitsUntil: st.WaitsUntil().UTC(), LaggingNodes: len(st.Lag.Nodes),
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
	_, removing := d.ForParent()
	for _, k := range d.Keys {
		key := client.DNSSECKey{Tag: k.Tag(), Active: k.Tag() == d.Active, DNSKEY: k.DNSKEY.String(), DS: k.DS(st.Name).String()}
		if out.Keys = append(out.Keys, key); key.Active && !removing && d.Phase != zonedns.Publishing {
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

// nextStep says what ends the current phase.
func nextStep(st *authority.Status) string {
	then := map[zonedns.Phase]string{
		zonedns.Publishing:  "the DS record is shown; do not enter it earlier",
		zonedns.Introducing: "the new key's DS record is shown; do not enter it earlier",
		zonedns.Retiring:    "the keys that are no longer needed are removed",
		zonedns.Unsigning:   "signing stops",
	}[st.DNSSEC.Phase]
	switch until := st.WaitsUntil(); {
	case then != "" && !until.IsZero():
		why := "for resolvers' caches to expire"
		if st.Transferred() && len(st.Secondaries()) == 0 {
			why = "for secondaries without NOTIFY to refresh (soa.refresh), and " + why
		}
		return fmt.Sprintf("Wait until %s %s. Then %s.", until.UTC().Add(time.Second-1).Format(time.DateTime+" MST"), why, then)
	case then != "":
		return fmt.Sprintf("Wait for %s to confirm the change, and for resolvers' caches to expire. Then %s.", describeLag(st.Lag), then)
	}
	return map[zonedns.Phase]string{
		zonedns.Off:        "The zone is not signed.",
		zonedns.AwaitingDS: "Enter the DS record at the registrar, or in the parent zone.",
		zonedns.MovingIn: "Check with gdn doctor that the zone has all keys of the old provider. Add the DNSKEY record at the old provider, and the DS record at the registrar beside the old one. Wait for their TTLs, " +
			"and change the name servers. After the TTL of the old NS records, remove the old DS record.",
		zonedns.Secure:      "Nothing to do.",
		zonedns.SwitchingDS: "Replace the old DS record with the new one at the registrar, or in the parent zone.",
		zonedns.RemovingDS:  "Remove the DS record at the registrar, or from the parent zone. The zone stays signed until then.",
	}[st.DNSSEC.Phase]
}

func describeLag(l authority.Lag) string {
	var parts, names []string
	for _, n := range l.Nodes {
		names = append(names, n.Name)
	}
	switch {
	case l.None():
		return "the nodes"
	case names != nil && names[0] != "":
		parts = append(parts, fleet.NameNodes(names))
	case names != nil:
		parts = append(parts, plural.Count(len(names), "node"))
	}
	for _, a := range l.Secondaries {
		parts = append(parts, "secondary "+a.String())
	}
	return strings.Join(parts, " and ")
}
