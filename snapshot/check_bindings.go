package snapshot

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/syntax/svcb"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zonelookup"
)

const codeBindingProxied = "binding_proxied"

// binding is an HTTPS or SVCB record, or a CNAME that clients follow to find one.
type binding struct {
	*zone.Record
	owner, rdata []byte // in wire format
}

// collectBindings lists the zone's bindings. They are checked later, because other zones decide
// whether their targets are proxied.
func (j *judge) collectBindings() {
	for i := range j.z.Records {
		r := &j.z.Records[i]
		prefixed := j.index().IsServedCNAME(*r) && strings.HasPrefix(r.Name.String(), "_")
		if r.Type != zone.TypeHTTPS && r.Type != zone.TypeSVCB && !prefixed {
			continue
		}
		rr, err := r.RR()
		if err != nil {
			continue // normalised records parse
		}
		wire := make([]byte, dns.Len(rr)+1)
		end, err := dns.PackRR(rr, wire, 0, nil, false)
		if err != nil {
			continue
		}
		start := end - int(rr.Header().Rdlength)
		const fixedFields = 10 // type, class, TTL and RDLENGTH
		if b := (binding{r, wire[:start-fixedFields], wire[start:end]}); !prefixed || svcb.WebHost(b.owner) != nil {
			j.out.bindings = append(j.out.bindings, b)
		}
	}
}

// workspaceCheck finds the warnings that depend on the other zones of a workspace.
type workspaceCheck struct {
	c     *Composition
	index *zoneIndex
}

func (c *Composition) newWorkspaceCheck() *workspaceCheck {
	return &workspaceCheck{c: c, index: c.newZoneIndex()}
}

// warnings returns the warnings of v, the validation of a zone in workspace, with those about its
// aliases and bindings.
func (x *workspaceCheck) warnings(v *validation, workspace string) []Problem {
	all := append(slices.Clip(v.warnings), x.danglingAliases(v, workspace)...)
	if len(v.bindings) == 0 {
		return all
	}
	own := &judge{z: v.entry.zone}
	proxied := func(name []byte) ([]netip.Addr, bool) { return x.proxied(own, workspace, name) }
	for _, b := range v.bindings {
		var message string
		if b.Type == zone.TypeCNAME {
			_, isProxied := proxied(svcb.WebHost(b.owner))
			if _, end := own.index().Follow(b.Target(), own.index().IsServedCNAME); isProxied && end == zonelookup.LeavesZone {
				message = "the host is proxied, but HTTPS records at the target can lead clients away from the nodes; remove the record"
			}
		} else {
			service := svcb.NewService(b.owner, b.owner, b.Type == zone.TypeHTTPS, proxied)
			_, changes := service.Append(nil, b.rdata, proxied)
			message = describeBinding(changes)
		}
		if message == "" {
			continue
		}
		if w := v.about(own.label(b.Record), codeBindingProxied, "%s", message); len(all) == 0 || all[len(all)-1] != w {
			all = append(all, w)
		}
	}
	return all
}

func describeBinding(c svcb.Changes) string {
	switch {
	case c == 0:
		return ""
	case c&svcb.OtherTarget != 0:
		return "the host is proxied but the target is not proxied, so the record would bypass the nodes and is not served; remove it"
	case c&svcb.OtherPort != 0:
		return "the record names another port than 443 for a proxied name, so it is not served; remove the port"
	}
	var parts []string
	if c&svcb.Hints != 0 {
		parts = append(parts, "address hints")
	}
	if c&svcb.ECH != 0 {
		parts = append(parts, "ech parameter")
	}
	if c&svcb.Protocols != 0 {
		parts = append(parts, "protocols other than h2 and http/1.1")
	}
	return "the record describes the origin of a proxied name, so it is served without its " + strings.Join(parts, " and ") +
		"; remove those parts from the record"
}

// proxied implements svcb.Proxied. It ignores other workspaces, whose pending edits are private.
func (x *workspaceCheck) proxied(own *judge, workspace string, wire []byte) (origins []netip.Addr, ok bool) {
	text, _, _ := dns.UnpackDomainName(wire, 0)
	n, _ := zone.ParseOwner(strings.TrimSuffix(text, ".")) // zero if it is invalid
	for range maxChain {
		j := own
		if !n.Under(own.z.Name) || own.index().Delegated(n) {
			if j = x.index.enclosing(n); j == nil || x.workspaceOf(j.z) != workspace {
				return nil, false
			}
		}
		if j.index().Delegated(n) || j.index().Renamed(n) {
			return nil, false
		}
		rs := j.index().Lookup(n)
		for _, r := range rs {
			if addr, err := netip.ParseAddr(r.Content); err == nil && r.Proxied {
				origins = append(origins, addr)
			}
		}
		link := slices.IndexFunc(rs, isIndirect)
		if ok = slices.ContainsFunc(rs, isProxied); ok || link < 0 {
			return origins, ok
		}
		n = rs[link].Target()
	}
	return nil, false
}

func (x *workspaceCheck) workspaceOf(z *zone.Zone) string {
	at, _ := findBuilt(x.c.zones, z.ID)
	return x.c.zones[at].workspace
}
