package api

import (
	"encoding/base64"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

func (h *Handler) tsigRoutes() []*route {
	keys := h.plane.Authority().TSIG
	return []*route{
		read(route{
			pattern: "/v1/zones/{zone}/tsig-keys", access: forUsers, role: "viewer", scope: scopeRead,
			summary: "List the zone's TSIG keys",
		}, func(c *call) (client.Page[client.TSIGKey], error) {
			all, err := keys.List(c.r.Context(), c.principal, c.param("zone"))
			return pageOf(model.Listing[zonedns.AccessKey]{Items: all}, tsigKeyOf), err
		}),
		write(route{
			method: http.MethodPost, pattern: "/v1/zones/{zone}/tsig-keys", access: forUsers, role: "editor", scope: scopeEdit, status: http.StatusCreated,
			summary: "Add a TSIG key for transfers or dynamic updates, and return its secret once",
		}, func(c *call, in client.NewTSIGKey) (client.TSIGKeyChange, error) {
			res, err := keys.Add(c.r.Context(), c.principal, c.param("zone"), authority.KeyRequest{
				Name: in.Name, Algorithm: in.Algorithm, Allow: in.Allow, Grant: model.RecordLimits{Names: in.Names, Types: in.Types},
				Notify: in.Notify, Expires: in.ExpiresAt, Secret: in.Secret,
			})
			return tsigChangeOf(res), err
		}),
		act(route{
			pattern: "/v1/zones/{zone}/tsig-keys/{name}/revoke", access: forUsers, role: "editor", scope: scopeEdit,
			summary: "Revoke a TSIG key",
		}, func(c *call) (client.TSIGKeyChange, error) {
			res, err := keys.Revoke(c.r.Context(), c.principal, c.param("zone"), c.param("name"))
			return tsigChangeOf(res), err
		}),
	}
}

func tsigKeyOf(k zonedns.AccessKey) client.TSIGKey {
	out := client.TSIGKey{
		Name: k.Name.String(), Algorithm: k.Algorithm, Allow: authority.Allowed(&k), Names: k.Names, Types: k.Types,
		CreatedAt: k.Created.Time(), ExpiresAt: k.Expires,
	}
	for _, a := range k.Notify {
		out.Notify = append(out.Notify, a.String())
	}
	return out
}

func tsigChangeOf(res authority.KeyChange) client.TSIGKeyChange {
	out := client.TSIGKeyChange{
		TSIGKey: tsigKeyOf(res.Key), Secret: base64.StdEncoding.EncodeToString(res.Secret), Lagging: len(res.Lagging), Unconfirmed: res.Unconfirmed,
	}
	for _, n := range res.Lagging {
		if n.Error != "" {
			n.Name += " (" + n.Error + ")"
		}
		if n.Name != "" {
			out.LaggingNodes = append(out.LaggingNodes, n.Name)
		}
	}
	return out
}
