package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
)

func (h *Handler) claimRoutes() []*route {
	names, lookup := h.plane.Names(), h.lookupTXT
	if lookup == nil {
		lookup = func(context.Context, string) ([]string, error) {
			return nil, errors.New("this control plane has no resolver")
		}
	}
	return []*route{
		read(route{
			pattern: "/v1/claims", access: forUsers, role: "viewer", scope: scopeRead, query: []string{"limit", "cursor"},
			summary: "List the workspace's unverified zones and reserved names, or all for an operator",
		}, func(c *call) (none client.Page[client.Claim], err error) {
			all, err := names.List(c.r.Context(), c.principal)
			if err != nil {
				return none, err
			}
			page, err := c.page()
			if err != nil {
				return none, err
			}
			return pageOf(cut(all, func(c ownership.Claim) string { return c.Name.String() + " " + c.Workspace }, page), claimOf), nil
		}),
		read(route{
			pattern: "/v1/claims/{domain}", access: forUsers, role: "viewer", scope: scopeRead,
			summary: "Show whether the workspace has the right to a name, and the record that proves it",
		}, func(c *call) (client.Claim, error) {
			claim, err := names.Get(c.r.Context(), c.principal, c.param("domain"))
			return claimOf(claim), err
		}),
		act(route{
			pattern: "/v1/claims/{domain}/prove", access: forUsers, role: "editor", scope: scopeEdit,
			summary: "Verify a zone by looking up its TXT record in public DNS",
		}, func(c *call) (client.Claim, error) {
			claim, err := names.Prove(c.r.Context(), c.principal, c.param("domain"), lookup)
			return claimOf(claim), err
		}),
		act(route{
			pattern: "/v1/claims/{domain}/release", access: forUsers, role: "editor",
			summary: "End the reservation of a deleted zone's name",
		}, func(c *call) (client.Claim, error) {
			claim, err := names.Release(c.r.Context(), c.principal, c.param("domain"))
			return claimOf(claim), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/claims/{domain}/approve", access: forOperators,
			summary: "Verify a zone of any workspace without a proof",
		}, func(c *call, in client.Approval) (client.Claim, error) {
			claim, err := names.Approve(c.r.Context(), c.principal, c.param("domain"), in.Workspace)
			return claimOf(claim), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/claims/{domain}/transfer", access: forOperators, slow: true,
			summary: "Move a zone and its history to another workspace",
		}, func(c *call, in client.Transfer) (client.Claim, error) {
			claim, err := names.Transfer(c.r.Context(), c.principal, c.param("domain"), in.From, in.To)
			return claimOf(claim), err
		}),
	}
}

// withVerification changes the setting verify_zones unless value is nil, and adds it to s.
func (h *Handler) withVerification(c *call, s client.ClusterSettings, value *string) (client.ClusterSettings, error) {
	names := h.plane.Names()
	required, err := names.Required(c.r.Context())
	if err == nil && value != nil && required == (*value == "off") {
		required = !required
		err = names.SetRequired(c.r.Context(), c.principal, required)
	}
	if !required {
		s.VerifyZones = "off"
	}
	return s, err
}

func claimOf(c ownership.Claim) client.Claim {
	out := client.Claim{Name: c.Name.String(), Workspace: c.WorkspaceName, State: string(c.State), Since: c.Since.UTC(), Obstacle: c.Obstacle}
	if c.State == ownership.Unverified {
		out.Proof = new(client.Proof)
		out.Proof.Name, out.Proof.Text = ownership.Proof(c.Name, c.Zone)
	}
	return out
}
