package api

import (
	"net/http"
	"reflect"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

const (
	// maxUpdateBody fits the largest DNS message in base64.
	maxUpdateBody = 96 << 10
)

func (h *Handler) updateRoutes() []*route {
	return []*route{{
		method: http.MethodPost, pattern: nodeproto.UpdatePath, access: forNodes, status: http.StatusOK, limit: maxUpdateBody,
		summary: "Run a dynamic update whose signature this node has verified",
		in:      reflect.TypeFor[zonedns.Update](), out: reflect.TypeFor[zonedns.UpdateResult](), serve: h.runUpdate,
	}}
}

func (h *Handler) runUpdate(c *call) error {
	var in zonedns.Update
	if err := c.decodeJSON(&in, maxUpdateBody); err != nil { // newer nodes may send unknown fields
		return err
	}
	result, err := h.plane.Authority().Updates.Run(c.r.Context(), c.principal, in)
	h.metrics.update(result, err)
	if err != nil {
		return err
	}
	return c.json(http.StatusOK, result)
}
