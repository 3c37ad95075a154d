package client

import (
	"context"
	"net/http"
)

// Purge removes a zone's matching responses from every node's cache within seconds. Repeating the
// call creates a second purge, which is harmless.
func (c *Client) Purge(ctx context.Context, zone string, p NewPurge) (*Purge, error) {
	return exchange[Purge](ctx, c, http.MethodPost, path("v1", "zones", zone, "purges"), p)
}

// Purges lists a zone's purges, newest first.
func (c *Client) Purges(ctx context.Context, zone string, o PageOptions) (*Page[Purge], error) {
	return get[Page[Purge]](ctx, c, path("v1", "zones", zone, "purges"), o.values(nil))
}

// PurgeByID returns a purge and its progress across nodes.
func (c *Client) PurgeByID(ctx context.Context, zone, id string) (*Purge, error) {
	return get[Purge](ctx, c, path("v1", "zones", zone, "purges", id), nil)
}
