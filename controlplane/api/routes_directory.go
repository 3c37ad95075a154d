package api

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

func (h *Handler) directoryRoutes() []*route {
	var all []*route
	all = append(all, h.workspaceRoutes()...)
	all = append(all, h.userRoutes()...)
	all = append(all, h.tokenRoutes()...)
	return append(all, h.fleetRoutes()...)
}

func (h *Handler) workspaceRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/workspaces", access: forOperators, query: []string{"limit", "cursor"}, summary: "List workspaces by name",
		}, func(c *call) (client.Page[client.Workspace], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[client.Workspace]{}, err
			}
			l, err := h.plane.Access().Workspaces.ListWorkspaces(c.r.Context(), c.principal, p)
			return pageOf(l, workspaceOf), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/workspaces", access: forOperators, status: http.StatusCreated,
			summary: "Create a workspace", slow: true, // the second one reads the published versions
		}, func(c *call, in client.NewWorkspace) (client.Workspace, error) {
			w, err := h.plane.Access().Workspaces.CreateWorkspace(c.r.Context(), c.principal, in.Name, in.Plan)
			return workspaceOf(w), err
		}),
		read(route{
			pattern: "/v1/workspaces/{workspace}", access: forOperators, summary: "Return a workspace",
		}, func(c *call) (client.Workspace, error) {
			w, err := h.plane.Access().Workspaces.Workspace(c.r.Context(), c.principal, c.param("workspace"))
			return workspaceOf(w), err
		}),
		write(route{
			method: http.MethodPatch, pattern: "/v1/workspaces/{workspace}", access: forOperators,
			summary: "Rename a workspace or change its plan",
		}, func(c *call, in client.WorkspacePatch) (client.Workspace, error) {
			w, err := h.plane.Access().Workspaces.UpdateWorkspace(c.r.Context(), c.principal, c.param("workspace"), access.WorkspacePatch(in))
			return workspaceOf(w), err
		}),
		read(route{
			pattern: "/v1/plans", access: forOperators, query: []string{"limit", "cursor"}, summary: "List workspace plans by name",
		}, func(c *call) (client.Page[zone.Plan], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[zone.Plan]{}, err
			}
			plans, err := h.plane.Access().Workspaces.ListPlans(c.r.Context(), c.principal)
			return pageOf(cut(plans, func(p zone.Plan) string { return p.Name }, p), keep[zone.Plan]), err
		}),
		read(route{
			pattern: "/v1/plans/{name}", access: forOperators, summary: "Return a workspace plan",
		}, func(c *call) (zone.Plan, error) {
			return h.plane.Access().Workspaces.PlanByName(c.r.Context(), c.principal, c.param("name"))
		}),
		write(route{
			method: http.MethodPut, pattern: "/v1/plans/{name}", access: forOperators, summary: "Create or replace a workspace plan",
			headers: replacementHeaders,
		}, func(c *call, in zone.Plan) (zone.Plan, error) {
			if in.Name == "" {
				in.Name = c.param("name")
			}
			if in.Name != c.param("name") {
				return zone.Plan{}, &model.ProblemsError{Problems: []model.Problem{{
					Object: "body /name", Code: "name_mismatch", Message: "the name in the body differs from the name in the path; omit it",
				}}}
			}
			return h.replacePlan(c, in)
		}),
	}
}

func (h *Handler) userRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/users", access: forOperators, query: []string{"limit", "cursor"}, summary: "List users by email",
		}, func(c *call) (client.Page[client.User], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[client.User]{}, err
			}
			l, err := h.plane.Access().Users.ListUsers(c.r.Context(), c.principal, p)
			return pageOf(l, userOf), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/users", access: forOperators, status: http.StatusCreated, summary: "Create a user",
		}, func(c *call, in client.NewUser) (client.User, error) {
			u, err := h.plane.Access().Users.CreateUser(c.r.Context(), c.principal, in.Email, in.Operator)
			return userOf(u), err
		}),
		read(route{
			pattern: "/v1/users/{email}", access: forOperators, summary: "Return a user",
		}, func(c *call) (client.User, error) {
			u, err := h.plane.Access().Users.User(c.r.Context(), c.principal, c.param("email"))
			return userOf(u), err
		}),
		read(route{
			pattern: "/v1/users/{email}/memberships", access: forOperators, query: []string{"limit", "cursor"},
			summary: "List a user's workspaces and roles",
		}, func(c *call) (client.Page[client.Membership], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[client.Membership]{}, err
			}
			ms, err := h.plane.Access().Users.Memberships(c.r.Context(), c.principal, c.param("email"))
			return pageOf(cut(ms, func(m model.Membership) string { return m.Workspace }, p), membershipOf), err
		}),
		write(route{
			method: http.MethodPut, pattern: "/v1/users/{email}/memberships", access: forOperators,
			summary: "Set or remove a user's role in a workspace",
		}, func(c *call, in client.Membership) (client.Membership, error) {
			m, err := h.plane.Access().Users.SetMembership(c.r.Context(), c.principal, c.param("email"), in.Workspace, model.Role(in.Role))
			return membershipOf(m), err
		}),
	}
}

func (h *Handler) tokenRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/tokens", access: forUsers, role: "viewer", query: []string{"limit", "cursor", "all"},
			summary: "List tokens, newest first; viewers and editors get only their own",
		}, func(c *call) (client.Page[client.Token], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[client.Token]{}, err
			}
			all, err := c.flag("all")
			if err != nil {
				return client.Page[client.Token]{}, err
			}
			l, err := h.plane.Access().Tokens.ListTokens(c.r.Context(), c.principal, all, p)
			if err != nil {
				return client.Page[client.Token]{}, err
			}
			return h.describeTokens(c, l)
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/tokens", access: forUsers, role: "viewer", scope: scopeAny, status: http.StatusCreated,
			summary: "Create a token; its secret is returned only once",
		}, func(c *call, in client.NewToken) (client.CreatedToken, error) {
			r, err := tokenRequest(in)
			if err != nil {
				return client.CreatedToken{}, err
			}
			t, err := h.plane.Access().Tokens.CreateToken(c.r.Context(), c.principal, r)
			return client.CreatedToken{Token: tokenOf(t.Token), Secret: t.Secret}, err
		}),
		read(route{
			pattern: "/v1/tokens/{id}", access: forUsers, role: "viewer", summary: "Return a token, without its secret",
		}, func(c *call) (client.Token, error) {
			t, err := h.plane.Access().Tokens.Token(c.r.Context(), c.principal, c.param("id"))
			if err != nil {
				return client.Token{}, err
			}
			page, err := h.describeTokens(c, model.Listing[model.Token]{Items: []model.Token{t}})
			return page.Items[0], err
		}),
		remove(route{
			pattern: "/v1/tokens/{id}", access: forUsers, role: "viewer", summary: "Revoke a token",
		}, func(c *call) error {
			return h.plane.Access().Tokens.RevokeToken(c.r.Context(), c.principal, c.param("id"))
		}),
	}
}

// describeTokens converts tokens that the caller may see, and adds their details.
func (h *Handler) describeTokens(c *call, l model.Listing[model.Token]) (client.Page[client.Token], error) {
	details, err := h.plane.Access().TokenUses.Details(c.r.Context(), l.Items...)
	return pageOf(l, func(t model.Token) client.Token {
		out, d := tokenOf(t), details[t.ID]
		out.Email, out.IssuedBy, out.LastUsedAt = d.Owner, d.Issuer, d.LastUsed.UTC().Truncate(time.Minute)
		return out
	}), err
}

func (h *Handler) fleetRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/nodes", access: forOperators, query: []string{"limit", "cursor"}, summary: "List nodes by name",
		}, func(c *call) (client.Page[client.Node], error) {
			p, err := c.page()
			if err != nil {
				return client.Page[client.Node]{}, err
			}
			nodes, err := h.plane.Fleet().Nodes.ListNodes(c.r.Context(), c.principal)
			return pageOf(cut(nodes, func(n fleet.NodeStatus) string { return n.Name }, p), nodeOf), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/nodes", access: forOperators, status: http.StatusCreated,
			summary: "Register a node; its token is returned only once",
		}, func(c *call, in client.NewNode) (client.CreatedNode, error) {
			create := h.plane.Fleet().Nodes.CreateNode
			if in.Cohort {
				create = h.plane.Fleet().Nodes.CreateMember
			}
			n, err := create(c.r.Context(), c.principal, in.Name)
			return client.CreatedNode{Node: nodeOf(fleet.NodeStatus{Node: n.Node}), Secret: n.Secret}, err
		}),
		read(route{
			pattern: "/v1/nodes/{node}", access: forOperators, summary: "Return a node",
		}, func(c *call) (client.Node, error) {
			n, err := h.plane.Fleet().Nodes.Node(c.r.Context(), c.principal, c.param("node"))
			return h.nodeAfter(c, n, err)
		}),
		remove(route{
			pattern: "/v1/nodes/{node}", access: forOperators, summary: "Delete a node and revoke its tokens",
		}, func(c *call) error {
			return h.plane.Fleet().Nodes.DeleteNode(c.r.Context(), c.principal, c.param("node"))
		}),
		act(route{
			pattern: "/v1/nodes/{node}/drain", access: forOperators, summary: "Remove a node from the cohort so that rollouts no longer wait for it",
		}, func(c *call) (client.Node, error) {
			n, err := h.plane.Fleet().Nodes.DrainNode(c.r.Context(), c.principal, c.param("node"))
			return h.nodeAfter(c, n, err)
		}),
		act(route{
			pattern: "/v1/nodes/{node}/undrain", access: forOperators, summary: "Add a node to the cohort, starting with the next rollout",
		}, func(c *call) (client.Node, error) {
			n, err := h.plane.Fleet().Nodes.UndrainNode(c.r.Context(), c.principal, c.param("node"))
			return h.nodeAfter(c, n, err)
		}),
	}
}

// nodeAfter returns the full status of the node that an operation returned.
func (h *Handler) nodeAfter(c *call, n model.Node, err error) (client.Node, error) {
	if err != nil {
		return client.Node{}, err
	}
	all, err := h.plane.Fleet().Nodes.ListNodes(c.r.Context(), c.principal)
	if err != nil {
		return client.Node{}, err
	}
	for _, st := range all {
		if st.ID == n.ID {
			return nodeOf(st), nil
		}
	}
	return client.Node{}, fmt.Errorf("node %q: %w", n.Name, model.ErrNotFound)
}

func workspaceOf(w model.Workspace) client.Workspace {
	return client.Workspace{ID: w.ID, Name: w.Name, Plan: w.Plan, CreatedAt: w.CreatedAt.UTC()}
}

func userOf(u model.User) client.User {
	return client.User{ID: u.ID, Email: u.Email, Operator: u.Operator, CreatedAt: u.CreatedAt.UTC()}
}

func membershipOf(m model.Membership) client.Membership {
	return client.Membership{Workspace: m.Workspace, Role: string(m.Role)}
}

func tokenOf(t model.Token) client.Token {
	out := client.Token{
		ID: t.ID, Name: t.Name, User: t.UserID, Node: t.NodeID, Workspace: t.Workspace, CreatedAt: t.CreatedAt.UTC(),
		Scope: tokenScopeOf(t.Scope),
	}
	if !t.ExpiresAt.IsZero() {
		out.ExpiresAt = t.ExpiresAt.UTC()
	}
	if !t.RevokedAt.IsZero() {
		out.RevokedAt = t.RevokedAt.UTC()
	}
	return out
}

func nodeOf(n fleet.NodeStatus) client.Node {
	out := client.Node{
		ID: n.ID, Name: n.Name, Labels: n.Labels, Cohort: n.Cohort, Address: n.Address, VersionsBehind: n.VersionsBehind, GenerationsBehind: n.GenerationsBehind,
		Unreachable: n.Unreachable, Presence: string(cmp.Or(n.Presence, nodeproto.NotStarted)),
		LastError: n.LastError, Freshness: n.Freshness, FreshnessStale: n.FreshnessStale, TrustedKeys: n.TrustedKeys, CreatedAt: n.CreatedAt.UTC(),
		Duplicated: n.Duplicated, Hold: fleet.HoldOf(&n.Node),
	}
	if out.TrustedKeys == nil {
		out.TrustedKeys = []seal.KeyID{}
	}
	if a := n.Ahead; a != nil {
		out.Ahead = &client.NodeAhead{Epoch: a.Epoch, Generation: a.Generation, Proven: a.Proven}
	}
	if n.Acked != nil {
		out.Version, out.Generation = n.Acked.Version, n.Acked.Generation
		out.FailedHosts = n.Acked.FailedHosts
		if b := n.Acked.Build; b != nil {
			out.Build, out.Features = b.Version, b.Features
		}
	}
	if !n.LastSeen.IsZero() {
		out.LastSeen = n.LastSeen.UTC()
	}
	if !n.AckedAt.IsZero() {
		out.AckedAt = n.AckedAt.UTC()
	}
	return out
}

// replacePlan saves a workspace plan. Plans have no revisions, so the last write wins.
func (h *Handler) replacePlan(c *call, sent zone.Plan) (zone.Plan, error) {
	workspaces := h.plane.Access().Workspaces
	var result zone.Plan
	err := replacement[zone.Plan]{
		get: func() (zone.Plan, int64, error) {
			saved, err := workspaces.PlanByName(c.r.Context(), c.principal, sent.Name)
			return saved, model.Any, err
		},
		put: func(p zone.Plan, _ int64) (err error) {
			result, err = workspaces.PutPlan(c.r.Context(), c.principal, p)
			return err
		},
	}.run(c, sent)
	return result, err
}
