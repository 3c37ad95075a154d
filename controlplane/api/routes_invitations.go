package api

import (
	"context"

	"github.com/guardyn-edge/guardyn/api/client"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (h *Handler) invitationRoutes() []*route {
	invitations := h.plane.Access().Invitations
	return []*route{
		read(route{
			pattern: "/v1/invitations", access: forUsers, role: "viewer", query: []string{"limit", "cursor"},
			summary: "List the user's invitations to other workspaces",
		}, listInvitations(invitations.Received)),
		act(route{
			pattern: "/v1/invitations/{workspace}/accept", access: forUsers, role: "viewer", summary: "Accept an invitation",
		}, func(c *call) (client.Invitation, error) {
			v, err := invitations.Answer(c.r.Context(), c.principal, c.param("workspace"), true)
			return invitationOf(v), err
		}),
		remove(route{
			pattern: "/v1/invitations/{workspace}", access: forUsers, role: "viewer", summary: "Decline an invitation",
		}, func(c *call) error {
			_, err := invitations.Answer(c.r.Context(), c.principal, c.param("workspace"), false)
			return err
		}),
		read(route{
			pattern: "/v1/sent-invitations", access: forUsers, role: "admin", query: []string{"limit", "cursor"},
			summary: "List the workspace's pending invitations by email",
		}, listInvitations(invitations.Sent)),
		remove(route{
			pattern: "/v1/sent-invitations/{email}", access: forUsers, role: "admin", summary: "Withdraw an invitation",
		}, func(c *call) error {
			return invitations.Withdraw(c.r.Context(), c.principal, c.param("email"))
		}),
	}
}

func listInvitations(list func(context.Context, model.Principal) ([]accounts.Invitation, error)) func(*call) (client.Page[client.Invitation], error) {
	return func(c *call) (client.Page[client.Invitation], error) {
		page, err := c.page()
		if err != nil {
			return client.Page[client.Invitation]{}, err
		}
		all, err := list(c.r.Context(), c.principal)
		return pageOf(cut(all, func(v accounts.Invitation) string { return v.WorkspaceName + " " + v.Email }, page), invitationOf), err
	}
}

func invitationOf(v accounts.Invitation) client.Invitation {
	return client.Invitation{
		Email: v.Email, Workspace: v.WorkspaceName, WorkspaceID: v.Workspace, Role: string(v.Role),
		InvitedBy: v.By, InvitedAt: v.At.UTC(), Enrolled: v.Enrolled,
	}
}
