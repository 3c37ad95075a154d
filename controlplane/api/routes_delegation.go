package api

import (
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

func (h *Handler) checkDelegation(c *call) (*client.Delegation, error) {
	z, err := h.plane.Edit().Zones.Zone(c.r.Context(), c.principal, c.param("zone"))
	if err != nil {
		return nil, err
	}
	d, err := h.plane.Delegations().Refresh(c.r.Context(), z)
	return delegationOf(d, c.principal), err
}

// addDelegation adds the platform's name servers and the zone's last check to out.
func (h *Handler) addDelegation(c *call, out *client.ZoneEndpoints) (err error) {
	ctx := c.r.Context()
	out.PlatformNameServers, err = h.plane.Edit().NameServers.Get(ctx)
	if err != nil {
		return err
	}
	z, err := h.plane.Edit().Zones.Zone(ctx, c.principal, c.param("zone"))
	if err != nil {
		return err
	}
	checks, err := h.plane.Delegations().Last(ctx, []zone.ID{z.ID})
	out.Delegation = delegationOf(checks[z.ID], c.principal)
	return err
}

func delegationOf(d zonedns.Delegation, p model.Principal) *client.Delegation {
	out := &client.Delegation{State: string(d.State()), Reason: d.Reason(), CheckedAt: d.At.UTC()}
	for _, f := range d.Faults {
		out.Problems = append(out.Problems, f.Code)
	}
	operator := p.Operator && p.Scope == nil
	for _, s := range d.Servers {
		server := client.DelegatedServer{Name: s.Name, Finding: string(s.Finding), Serial: s.Serial, OnlyInZone: s.OnlyInZone}
		public := originguard.Check(s.Address, nil) == nil
		if s.Address.IsValid() && (public || operator) {
			server.Address = s.Address.String()
		}
		out.Servers = append(out.Servers, server)
	}
	return out
}
