package api

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/guardyn-edge/guardyn/protocol/httpapi"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// Purges returns the unverified signed statement of the purges after a log position. Pass nil if
// the node has no position yet. It reads at most [seal.MaxPurgeStatement] + 1 bytes.
func (n *NodeClient) Purges(ctx context.Context, after *seal.PurgeMark) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, answerSlack)
	defer cancel()
	q := url.Values{}
	if after != nil {
		q.Set("after", after.String())
	}
	resp, err := n.c.Send(ctx, httpapi.Request{Method: http.MethodGet, Path: nodeproto.PurgesPath, Query: q})
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("fetch purges: control plane at %s returned %s", n.c.Base, resp.Status)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, seal.MaxPurgeStatement+1))
	if err != nil {
		return "", fmt.Errorf("read purges from the control plane at %s: %w", n.c.Base, err)
	}
	return string(body), nil // verification rejects an oversized statement
}
