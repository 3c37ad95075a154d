package api

import "github.com/guardyn-edge/guardyn/api/client"

func (h *Handler) setupRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/config/node-settings", access: forOperators, summary: "Return the settings that a new node needs",
		}, func(c *call) (client.NodeSettings, error) {
			s, err := h.plane.Fleet().Nodes.NodeSettings(c.principal)
			if err != nil {
				return client.NodeSettings{}, err
			}
			nodes, err := h.plane.Fleet().Nodes.Active(c.r.Context())
			return client.NodeSettings{
				PublicKeys: s.PublicKeys, AllowedOrigins: s.AllowedOrigins, SecretRecipient: s.SecretRecipient, DNSOff: nodes.DNSOff(),
			}, err
		}),
	}
}
