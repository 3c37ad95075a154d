package api

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/zone"
)

func (h *Handler) consentRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/consents", access: forUsers, role: "viewer", query: []string{"limit", "cursor"},
			summary: "List the consents to child zones that the workspace has given or received, or all for an operator",
		}, h.listConsents),
		write(route{
			method: http.MethodPut, pattern: "/v1/consents/{child}", access: forUsers, role: "editor",
			summary: "Let another workspace have zones at and below a name",
		}, func(c *call, in client.NewConsent) (client.Consent, error) {
			by, name, err := c.consentChange()
			if err != nil {
				return client.Consent{}, err
			}
			granted, err := h.plane.Consents().Grant(c.r.Context(), by, name, in.Workspace)
			return consentOf(granted), consentError(name, err)
		}),
		act(route{
			pattern: "/v1/consents/{child}/withdraw", access: forUsers, role: "editor",
			summary: "Withdraw the consents at and below a name, so that an apply removes other workspaces' zones there",
		}, func(c *call) (out client.Withdrawal, err error) {
			by, name, err := c.consentChange()
			if err != nil {
				return out, err
			}
			zones, err := h.plane.Consents().Withdraw(c.r.Context(), by, name)
			for _, z := range zones {
				out.Zones = append(out.Zones, z.String())
			}
			return out, consentError(name, err)
		}),
	}
}

func (h *Handler) listConsents(c *call) (none client.Page[client.Consent], err error) {
	workspace := ""
	if !c.principal.Operator {
		if workspace, err = c.principal.Workspace, c.principal.MayView(); err != nil {
			return none, err
		}
	}
	page, err := c.page()
	if err != nil {
		return none, err
	}
	all, err := h.plane.Consents().List(c.r.Context(), workspace)
	return pageOf(cut(all, func(c ownership.Consent) string { return c.Name.String() + " " + string(c.Parent) }, page), consentOf), err
}

// consentChange authorises a change of consent and returns the {child} path parameter.
func (c *call) consentChange() (by ownership.Caller, name zone.Name, err error) {
	p := c.principal
	if !p.Operator {
		if err := p.MayView(); err != nil {
			return by, name, err
		}
		if p.Role == model.RoleViewer {
			return by, name, model.ErrForbidden
		}
	}
	if name, err = zone.ParseName(c.param("child")); err == nil && name.IsWildcard() {
		err = errors.New("the name cannot be a wildcard; a consent already covers all names below it")
	}
	if err != nil {
		return by, name, &model.ProblemsError{Problems: []model.Problem{{Code: "zone_name_invalid", Message: err.Error()}}}
	}
	return ownership.Caller{Workspace: p.Workspace, Operator: p.Operator, Actor: model.Actor(p), From: p.From, At: c.h.now().UTC()}, name, nil
}

func consentError(name zone.Name, err error) error {
	problem := func(code string) error {
		return &model.ProblemsError{Problems: []model.Problem{{Zone: name.String(), Code: code, Message: err.Error()}}}
	}
	switch {
	case errors.Is(err, ownership.ErrNoParent):
		return fmt.Errorf("parent zone of %s %w: %w", name, model.ErrNotFound, err)
	case errors.Is(err, ownership.ErrNothing):
		return fmt.Errorf("consent for %s %w: %w", name, model.ErrNotFound, err)
	case errors.Is(err, ownership.ErrRecipient):
		return problem("recipient_invalid")
	case errors.Is(err, ownership.ErrGranted):
		return problem("consent_taken")
	case errors.Is(err, ownership.ErrLimit):
		return problem("ceiling_exceeded")
	}
	return err
}

func consentOf(c ownership.Consent) client.Consent {
	return client.Consent{Name: c.Name.String(), Parent: c.ParentName.String(), Workspace: c.WorkspaceName, GrantedAt: c.GrantedAt.UTC()}
}
