package api

import (
	"context"
	"net/http"
	"reflect"

	"github.com/guardyn-edge/guardyn/api/internal/httpapi"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
)

const (
	updatePath = "/v1/node/update"
	// maxUpdateBody fits the largest DNS message in base64.
	maxUpdateBody = 96 << 10
)

func (h *Handler) updateRoutes() []*route {
	if a := h.plane.Authority(); a == nil || a.Updates == nil {
		return nil
	}
	return []*route{{
		method: http.MethodPost, pattern: updatePath, access: forNodes, status: http.StatusOK, limit: maxUpdateBody,
		summary: "Run a dynamic update whose signature this node has verified",
		in:      reflect.TypeFor[zonedns.Update](), out: reflect.TypeFor[zonedns.UpdateResult](), serve: h.runUpdate,
	}}
}

func (h *Handler) runUpdate(c *call) error {
	var u zonedns.Update
	if err := c.decodeJSON(&u, maxUpdateBody); err != nil { // newer nodes may send unknown fields
		return err
	}
	res, err := h.plane.Authority().Updates.Run(c.r.Context(), c.principal, u)
	if h.metrics.update(res, err); err != nil {
		return err
	}
	return c.json(http.StatusOK, res)
}

// ForwardUpdate passes a dynamic update to the control plane.
func (n *NodeClient) ForwardUpdate(ctx context.Context, u zonedns.Update) (res zonedns.UpdateResult, err error) {
	err = n.evidenceCall(ctx, zonedns.UpdateWait, httpapi.Request{Method: http.MethodPost, Path: updatePath, Body: u}, &res)
	return res, err
}
