package api

import (
	"github.com/guardyn-edge/guardyn/api/client"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
)

func (h *Handler) credentialRoutes() []*route {
	credentials := h.plane.Access().Credentials
	return []*route{
		read(route{
			pattern: "/v1/accounts/{email}", access: forUsers, role: "viewer",
			summary: "List everything that can act as a person; viewers and editors get only their own",
		}, func(c *call) (client.Account, error) {
			found, err := credentials.Of(c.r.Context(), c.principal, c.param("email"))
			return client.Account{
				Email: found.Email, SignedInAt: found.SignedInAt.UTC(), Credentials: credentialsOf(found.Credentials),
				Uninvited: workspaceNames(found.Uninvited), UninvitedOperator: found.UninvitedOperator,
			}, err
		}),
		remove(route{
			pattern: "/v1/accounts/{email}/credentials/{id}", access: forUsers, role: "viewer", summary: "End a passkey, session, link or token",
		}, func(c *call) error {
			return credentials.End(c.r.Context(), c.principal, c.param("email"), c.param("id"))
		}),
		read(route{
			pattern: "/v1/issued/{issuer}", access: forUsers, role: "viewer", slow: true,
			summary: "List the credentials that follow from a person's address or a token's ID, even after its removal",
		}, func(c *call) (client.IssuedCredentials, error) {
			all, err := credentials.Issued(c.r.Context(), c.principal, c.param("issuer"))
			return client.IssuedCredentials{Items: credentialsOf(all)}, err
		}),
		act(route{
			pattern: "/v1/issued/{issuer}/end", access: forUsers, role: "viewer", slow: true,
			summary: "End the credentials that follow from a person or a token, and list those that remain",
		}, func(c *call) (client.IssuedCredentials, error) {
			left, err := credentials.EndIssued(c.r.Context(), c.principal, c.param("issuer"))
			return client.IssuedCredentials{Items: credentialsOf(left)}, err
		}),
	}
}

func credentialsOf(all []accounts.Credential) (out []client.Credential) {
	for _, c := range all {
		out = append(out, client.Credential{
			ID: c.ID(), Kind: string(c.Kind), Email: c.Email, Name: c.Name, Zone: c.Zone,
			Via: string(c.Via), IssuedBy: c.Issuer, Address: c.Address, Workspaces: workspaceNames(c.Workspaces), Operator: c.Operator,
			CreatedAt: c.CreatedAt.UTC(), UsedAt: c.UsedAt.UTC(), ExpiresAt: c.ExpiresAt.UTC(), Current: c.Current, CanEnd: c.CanEnd,
		})
	}
	return out
}

func workspaceNames(all []accounts.SessionWorkspace) (names []string) {
	for _, w := range all {
		names = append(names, w.Name)
	}
	return names
}
