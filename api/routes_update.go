package api

import (
	"cmp"
	"net/http"
	"reflect"

	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
)

const (
	updatePath = "/v1/node/update"
	// maxUpdateBody fits the largest DNS message in base64.
	maxUpdateBody = 96 << 10
	// maxBundle limits the updates of one request. Only nodes of an earlier release send several.
	maxBundle = 32
)

type forwardedUpdates struct {
	zonedns.Update
	More []zonedns.Update `json:"more,omitempty" doc:"Further updates that arrived at the same time."`
}

type forwardedResults struct {
	zonedns.UpdateResult
	More []zonedns.UpdateResult `json:"more,omitempty" doc:"The results of the further updates, in order. An update without one was not run."`
}

func (h *Handler) updateRoutes() []*route {
	return []*route{{
		method: http.MethodPost, pattern: updatePath, access: forNodes, status: http.StatusOK, limit: maxUpdateBody,
		summary: "Run a dynamic update whose signature this node has verified",
		in:      reflect.TypeFor[forwardedUpdates](), out: reflect.TypeFor[forwardedResults](), serve: h.runUpdate,
	}}
}

func (h *Handler) runUpdate(c *call) error {
	var in forwardedUpdates
	if err := c.decodeJSON(&in, maxUpdateBody); err != nil { // newer nodes may send unknown fields
		return err
	}
	updates := append([]zonedns.Update{in.Update}, in.More...)
	updates = updates[:min(len(updates), maxBundle)] // the node sends the others again
	results, errs := h.plane.Authority().Updates.RunAll(c.r.Context(), c.principal, updates)
	for i := range results {
		h.metrics.update(results[i], errs[i])
	}
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	return c.json(http.StatusOK, forwardedResults{results[0], results[1:]})
}
