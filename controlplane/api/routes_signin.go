package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	accounts "github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

func (h *Handler) signInRoutes() []*route {
	links := h.plane.Access().Links
	if links == nil {
		return nil
	}
	return []*route{
		act(route{
			pattern: "/v1/users/{email}/sign-in-link", access: forOperators,
			summary: "Create a one-time link that recovers a user's account and replaces their passkeys",
		}, h.signInLink(links.ForUser, accounts.ViaRecovery)),
		act(route{
			pattern: "/v1/members/{email}/sign-in-link", access: forUsers, role: "admin",
			summary: "Create a one-time link that recovers the account of a member who has no access outside the workspace",
		}, h.signInLink(links.ForMember, accounts.ViaRecovery)),
		act(route{
			pattern: "/v1/users/{email}/invitation-link", access: forOperators,
			summary: "Create a one-time link that gives a new or an existing passkey all of a user's rights",
		}, h.signInLink(links.ForUser, accounts.ViaInvitation)),
		act(route{
			pattern: "/v1/members/{email}/invitation-link", access: forUsers, role: "admin",
			summary: "Create a one-time link that lets a new or an existing passkey open the workspace",
		}, h.signInLink(links.ForMember, accounts.ViaInvitation)),
		act(route{
			pattern: "/v1/sent-invitations/{email}/code", access: forUsers, role: "admin",
			summary: "Create the code with which a user who signs in through another workspace accepts an invitation",
		}, func(c *call) (client.InvitationCode, error) {
			code, err := links.InvitationCode(c.r.Context(), c.principal, c.param("email"))
			return client.InvitationCode{Code: code}, err
		}),
	}
}

// linkIssuer is Links.ForUser or Links.ForMember.
type linkIssuer func(context.Context, model.Principal, string, accounts.Via) (accounts.NewLink, error)

func (h *Handler) signInLink(issue linkIssuer, via accounts.Via) func(*call) (client.ConsoleLink, error) {
	return func(c *call) (none client.ConsoleLink, _ error) {
		if err := model.Require(c.principal, model.RoleAdmin); err != nil && !c.principal.Operator {
			return none, err
		}
		if h.signInURL == "" {
			return none, consoleDisabled()
		}
		link, err := issue(c.r.Context(), c.principal, c.param("email"), via)
		if errors.Is(err, accounts.ErrAccessElsewhere) {
			return none, &client.Error{
				Type: "about:blank", Status: http.StatusForbidden, Code: "access_elsewhere",
				Detail: "The user has access outside this workspace, so only an operator can create a sign-in link for them.",
			}
		}
		return client.ConsoleLink{URL: h.signInURL + "?code=" + link.Code, ExpiresAt: link.ExpiresAt}, err
	}
}

func consoleDisabled() error {
	return &client.Error{
		Type: "about:blank", Status: http.StatusConflict, Code: "console_disabled",
		Detail: "The web console is turned off; unset GUARDYN_CONSOLE on the control plane.",
	}
}
