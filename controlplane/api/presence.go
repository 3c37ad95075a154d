package api

import (
	"errors"
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// absence returns the absent nodes for the result of a request, or nil. The request may have taken
// effect, so a failure to read them does not fail it.
func (c *call) absence() *client.Absence {
	census, err := c.h.plane.Fleet().Presence.RecentCensus(c.r.Context())
	if err != nil {
		return nil
	}
	return result.AbsenceOf(census.AbsenceFor(c.principal))
}

// explainRemoval adds the cause to the authentication error of a removed node's heartbeat.
func (h *Handler) explainRemoval(r *http.Request, token string, refusal error) error {
	if r.URL.Path != nodeproto.SelfPath || !errors.Is(refusal, model.ErrUnauthenticated) {
		return refusal
	}
	removed, err := h.plane.Fleet().Nodes.WasRemoved(r.Context(), token)
	if err != nil || !removed {
		return refusal
	}
	return &client.Error{
		Type: "about:blank", Status: http.StatusUnauthorized, Code: "unauthenticated", Detail: "The token is revoked.",
		Errors: []client.Problem{{Code: nodeproto.CodeRemoved, Message: "an operator has removed this node"}},
	}
}

// noteUnknownNode passes on a poll that has failed authentication.
func (h *Handler) noteUnknownNode(r *http.Request) {
	token, hasToken := bearer(r.Header)
	if q, err := parsePoll(r); hasToken && err == nil {
		h.plane.Fleet().Unknown.Note(r.Context(), token, remoteHost(r.RemoteAddr), q)
	}
}
