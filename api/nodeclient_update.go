package api

import (
	"context"
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// ForwardUpdate passes a dynamic update to the control plane.
func (n *NodeClient) ForwardUpdate(ctx context.Context, u zonedns.Update) (res zonedns.UpdateResult, err error) {
	request := httpapi.Request{Method: http.MethodPost, Path: nodeproto.UpdatePath, Body: u}
	err = n.evidenceCall(ctx, zonedns.UpdateWait, request, &res)
	return res, err
}
