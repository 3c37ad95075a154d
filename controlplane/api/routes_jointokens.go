package api

import (
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/joining"
)

func (h *Handler) joinTokenRoutes() []*route {
	tokens := h.plane.Joining()
	return []*route{
		write(route{
			method: http.MethodPost, pattern: "/v1/join-tokens", access: forOperators, status: http.StatusCreated,
			summary: "Create a join token and open the node listener",
		}, func(c *call, in client.NewJoinToken) (client.CreatedJoinToken, error) {
			t, err := tokens.Create(c.r.Context(), c.principal, joining.NewToken{
				Lifetime: time.Duration(in.LifetimeSeconds) * time.Second, Uses: in.Uses,
				EncryptedSettings: in.EncryptedSettings, EncryptedIdentities: in.EncryptedIdentities,
			})
			if err != nil {
				return client.CreatedJoinToken{}, err
			}
			return client.CreatedJoinToken{JoinToken: joinTokenOf(t.Token), Secret: t.Secret, PublicKey: t.Signer.String(), Addresses: t.Addresses}, nil
		}),
		read(route{
			pattern: "/v1/join-tokens", access: forOperators, query: []string{"limit", "cursor"}, summary: "List the usable join tokens",
		}, func(c *call) (client.Page[client.JoinToken], error) {
			page, err := c.page()
			if err != nil {
				return client.Page[client.JoinToken]{}, err
			}
			all, err := tokens.List(c.r.Context(), c.principal)
			listing := cut(all, func(t joining.Token) string { return t.ID }, page)
			return pageOf(listing, joinTokenOf), err
		}),
		remove(route{
			pattern: "/v1/join-tokens/{id}", access: forOperators, summary: "Revoke a join token",
		}, func(c *call) error {
			return tokens.Revoke(c.r.Context(), c.principal, c.param("id"))
		}),
	}
}

func joinTokenOf(t joining.Token) client.JoinToken {
	return client.JoinToken{ID: t.ID, CreatedBy: t.CreatedBy, ExpiresAt: t.ExpiresAt.UTC(), Uses: t.Uses, Used: t.Used}
}
