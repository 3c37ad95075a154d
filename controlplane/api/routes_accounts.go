package api

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (h *Handler) accountRoutes() []*route {
	accounts := h.plane.Access().Accounts
	return []*route{
		write(route{
			method: http.MethodPatch, pattern: "/v1/users/{email}", access: forOperators, summary: "Grant or remove operator rights",
		}, func(c *call, in client.UserPatch) (client.User, error) {
			if in.Operator == nil {
				return client.User{}, &model.ProblemsError{Problems: []model.Problem{{
					Object: "body /operator", Code: "malformed", Message: "set operator to true or false",
				}}}
			}
			u, err := accounts.SetOperator(c.r.Context(), c.principal, c.param("email"), *in.Operator)
			return userOf(u), err
		}),
		remove(route{
			pattern: "/v1/users/{email}", access: forOperators, summary: "Delete a user with their roles and tokens",
		}, func(c *call) error {
			return accounts.DeleteUser(c.r.Context(), c.principal, c.param("email"))
		}),
		remove(route{
			pattern: "/v1/workspaces/{workspace}", access: forOperators, query: []string{"delete_zones"}, slow: true,
			summary: "Delete a workspace with its roles and tokens",
		}, func(c *call) error {
			zones, err := c.flag("delete_zones")
			if err != nil {
				return err
			}
			return accounts.DeleteWorkspace(c.r.Context(), c.principal, c.param("workspace"), zones)
		}),
		remove(route{
			pattern: "/v1/plans/{name}", access: forOperators, summary: "Delete an unused workspace plan",
		}, func(c *call) error {
			return accounts.DeletePlan(c.r.Context(), c.principal, c.param("name"))
		}),
		read(route{
			pattern: "/v1/quota", access: forUsers, role: "viewer", summary: "Return the workspace's plan and ceilings",
		}, func(c *call) (client.Quota, error) {
			plan, zones, err := accounts.Quota(c.r.Context(), c.principal)
			return client.Quota{Plan: plan, ZonesUsed: zones}, err
		}),
		read(route{
			pattern: "/v1/quota/usage", access: forUsers, role: "viewer", slow: true,
			summary: "Return the saved zone that uses most of each ceiling",
		}, func(c *call) (client.QuotaUsage, error) {
			highest, err := h.plane.Status().Usage(c.r.Context(), c.principal)
			out := client.QuotaUsage{Ceilings: map[string]client.CeilingUsage{}}
			for ceiling, u := range highest {
				out.Ceilings[ceiling] = client.CeilingUsage{Zone: u.Zone.String(), Used: u.Used}
			}
			return out, err
		}),
	}
}

func (h *Handler) workspaceMemberRoutes() []*route {
	accounts := h.plane.Access().Accounts
	return []*route{
		read(route{
			pattern: "/v1/members", access: forUsers, role: "admin", query: []string{"limit", "cursor"},
			summary: "List the workspace's members by email",
		}, func(c *call) (client.Page[client.Member], error) {
			all, err := accounts.Members(c.r.Context(), c.principal)
			if err != nil {
				return client.Page[client.Member]{}, err
			}
			return c.memberPage(c.principal.Workspace, all)
		}),
		read(route{
			pattern: "/v1/workspaces/{workspace}/members", access: forOperators, query: []string{"limit", "cursor"},
			summary: "List any workspace's members by email",
		}, func(c *call) (client.Page[client.Member], error) {
			w, all, err := accounts.MembersOf(c.r.Context(), c.principal, c.param("workspace"))
			if err != nil {
				return client.Page[client.Member]{}, err
			}
			return c.memberPage(w.ID, all)
		}),
		read(route{
			pattern: "/v1/members/{email}", access: forUsers, role: "admin", summary: "Return a member",
		}, func(c *call) (client.Member, error) {
			m, err := accounts.Member(c.r.Context(), c.principal, c.param("email"))
			return client.Member{Email: m.Email, Role: string(m.Role)}, err
		}),
		write(route{
			method: http.MethodPut, pattern: "/v1/members/{email}", access: forUsers, role: "admin",
			summary: "Add or invite a member, or change their role",
		}, func(c *call, in client.MemberEdit) (client.Member, error) {
			email, invited, err := accounts.SetMember(c.r.Context(), c.principal, c.param("email"), model.Role(in.Role))
			return client.Member{Email: email, Role: in.Role, Invited: invited}, err
		}),
		remove(route{
			pattern: "/v1/members/{email}", access: forUsers, role: "admin", summary: "Remove a member and revoke their tokens",
		}, func(c *call) error {
			return accounts.RemoveMember(c.r.Context(), c.principal, c.param("email"))
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/members/{email}/tokens", access: forUsers, role: "admin", status: http.StatusCreated,
			summary: "Create a token for a member; its secret is returned only once",
		}, func(c *call, in client.NewMemberToken) (client.CreatedToken, error) {
			r, err := tokenRequest(client.NewToken{Name: in.Name, User: c.param("email"), ExpiresAt: in.ExpiresAt, Scope: in.Scope})
			if err != nil {
				return client.CreatedToken{}, err
			}
			t, err := accounts.CreateMemberToken(c.r.Context(), c.principal, r)
			return client.CreatedToken{Token: tokenOf(t.Token), Secret: t.Secret}, err
		}),
	}
}

// memberPage returns the requested page of a workspace's members, and how they sign in.
func (c *call) memberPage(workspace string, all []access.WorkspaceMember) (client.Page[client.Member], error) {
	p, err := c.page()
	if err != nil {
		return client.Page[client.Member]{}, err
	}
	activity, err := c.h.plane.Access().Credentials.Activity(c.r.Context(), workspace)
	l := cut(all, func(m access.WorkspaceMember) string { return m.Email }, p)
	return pageOf(l, func(m access.WorkspaceMember) client.Member {
		a := activity[m.ID]
		return client.Member{
			Email: m.Email, Role: string(m.Role), Passkeys: a.Passkeys, Sessions: a.Sessions, Links: a.Links,
			SignedInAt: a.SignedInAt.UTC(), NeedsInvitation: a.NeedsInvitation,
		}
	}), err
}
