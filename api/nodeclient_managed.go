package api

import (
	"context"
	"io"
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// PollManaged returns the unverified response to a poll for managed state. It truncates an oversized
// response, which then fails verification.
func (n *NodeClient) PollManaged(ctx context.Context, q managed.Poll) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, managed.MaxWait+answerSlack)
	defer cancel()
	resp, err := n.c.Send(ctx, httpapi.Request{Method: http.MethodPost, Path: nodeproto.ManagedPath, Body: q})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(io.LimitReader(resp.Body, managed.MaxResponse))
}
