package api

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/control"
)

func (h *Handler) setupRoutes() []*route {
	return []*route{
		write(route{
			method: http.MethodPost, pattern: "/v1/sites", access: forUsers, role: "editor", scope: scopeEdit, creates: true,
			summary: "Proxy a host to its origins, creating its zone, record, pool and certificate",
		}, func(c *call, in client.NewSite) (client.Site, error) {
			s, err := h.plane.Sites().AddSite(c.r.Context(), c.principal, control.SiteRequest(in))
			out := client.Site{Host: s.Host, Zone: s.Zone, Pool: s.Pool, Origins: s.Origins, ZoneCreated: s.ZoneCreated, Changed: s.Changed}
			for _, w := range s.Warnings {
				out.Warnings = append(out.Warnings, Problem(w))
			}
			return out, err
		}),
		read(route{
			pattern: "/v1/config/node-settings", access: forOperators, summary: "Return the settings that a new node needs",
		}, func(c *call) (client.NodeSettings, error) {
			s, err := h.plane.Fleet().Nodes.NodeSettings(c.principal)
			return client.NodeSettings(s), err
		}),
	}
}
