package api

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (h *Handler) secretRoutes() []*route {
	const base = "/v1/zones/{zone}/functions/{name}/secrets"
	secrets := h.plane.Edit().Secrets
	return []*route{
		read(route{
			pattern: base, access: forUsers, role: "viewer", scope: scopeRead, summary: "List the names of a function's secrets",
		}, func(c *call) (client.Page[client.Secret], error) {
			names, err := secrets.Names(c.r.Context(), c.principal, c.param("zone"), c.param("name"))
			return pageOf(model.Listing[string]{Items: names}, func(name string) client.Secret { return client.Secret{Name: name} }), err
		}),
		write(route{
			method: http.MethodPut, pattern: base + "/{variable}", access: forUsers, role: "editor", scope: scopeEdit,
			summary: "Set a function's secret, which cannot be read back",
		}, func(c *call, in client.SecretValue) (client.Secret, error) {
			name := c.param("variable")
			return client.Secret{Name: name}, secrets.Set(c.r.Context(), c.principal, c.param("zone"), c.param("name"), name, in.Value)
		}),
		remove(route{
			pattern: base + "/{variable}", access: forUsers, role: "editor", scope: scopeEdit, summary: "Delete a function's secret",
		}, func(c *call) error {
			return secrets.Delete(c.r.Context(), c.principal, c.param("zone"), c.param("name"), c.param("variable"))
		}),
	}
}
