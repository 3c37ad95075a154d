package api

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/protocol/origingrant"
)

func (h *Handler) originGrantRoutes() []*route {
	grants := h.plane.Fleet().Grants
	respond := func(st fleet.GrantStatus, err error) (client.OriginGrants, error) {
		out := client.OriginGrants{OldNodes: st.OldNodes, Effects: st.Effects}
		for _, g := range st.Grants {
			grant := client.OriginGrant{
				Range: g.Subject(), Workspace: g.WorkspaceName, WorkspaceID: g.Workspace, GrantedAt: g.At.UTC(),
				Allowed: g.Directory != "" || grants.Allows(g.Range), Zone: g.Terms.ZoneName,
			}
			inherited := g.Terms.Zone != ""
			switch {
			case inherited && g.Terms.Revoked: // it closes nothing to other zones
			case inherited:
				out.Inherited = append(out.Inherited, grant)
			case g.Terms.Revoked:
				out.Closed = append(out.Closed, g.Directory)
			default:
				out.Grants = append(out.Grants, grant)
			}
		}
		for _, g := range st.Unreserved {
			grant := client.OriginGrant{Range: origingrant.Unreserved, Workspace: g.WorkspaceName, WorkspaceID: g.Workspace, Allowed: true}
			out.Unreserved = append(out.Unreserved, grant)
		}
		for _, p := range st.CutOff {
			out.CutOff = append(out.CutOff, problemOf(p))
		}
		return out, err
	}
	return []*route{
		read(route{
			pattern: "/v1/directories", access: forUsers, role: "viewer", summary: "List the directories that are granted to the workspace",
		}, func(c *call) (out client.Directories, err error) {
			out.Granted, out.NeedsGrant, err = grants.Directories(c.r.Context(), c.principal)
			return out, err
		}),
		read(route{
			pattern: "/v1/origin-grants", access: forOperators, summary: "List the private ranges and directories that are reserved for workspaces",
		}, func(c *call) (client.OriginGrants, error) {
			return respond(grants.Status(c.r.Context(), c.principal))
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/origin-grants", access: forOperators, slow: true,
			summary: "Grant a private range or a directory to workspaces, and close it to all others",
		}, func(c *call, in client.NewOriginGrant) (client.OriginGrants, error) {
			return respond(grants.Add(c.r.Context(), c.principal, fleet.GrantRequest{
				Subject: in.Range, Workspaces: in.Workspaces, Accept: in.Accept, AcceptDisruption: in.AcceptDisruption, DryRun: in.DryRun,
			}))
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/origin-grants/revoke", access: forOperators, slow: true,
			summary: "Revoke a workspace's grant of a range or directory",
		}, func(c *call, in client.OriginRevocation) (client.OriginGrants, error) {
			return respond(grants.Remove(c.r.Context(), c.principal, in.Range, in.Workspace))
		}),
	}
}
