package client

import (
	"context"
	"net/http"
	"time"
)

// TSIGKey is a key (RFC 8945) with which DNS clients can transfer or update a zone.
type TSIGKey struct {
	Name      string    `json:"name" doc:"The key's name in DNS messages. It is unique in the zone."`
	Algorithm string    `json:"algorithm" enum:"hmac-sha256,hmac-sha384,hmac-sha512" doc:"The key's algorithm."`
	Allow     []string  `json:"allow" doc:"What the key allows: transfer, update or both."`
	Names     []string  `json:"names,omitempty" doc:"Patterns for the names that updates can change. If empty, they can change any."`
	Types     []string  `json:"types,omitempty" doc:"The record types that updates can change. If empty, they can change any."`
	Notify    []string  `json:"notify,omitempty" doc:"The addresses and ports of the secondaries that nodes notify with this key."`
	CreatedAt time.Time `json:"created_at" doc:"When the key was added."`
	ExpiresAt time.Time `json:"expires_at,omitzero" doc:"When the key stops working. Omitted if it never does."`
}

// NewTSIGKey is a request to add a TSIG key.
type NewTSIGKey struct {
	Name      string    `json:"name" doc:"The key's name in DNS messages."`
	Algorithm string    `json:"algorithm,omitempty" enum:"hmac-sha256,hmac-sha384,hmac-sha512" doc:"The key's algorithm. The default is hmac-sha256."`
	Allow     []string  `json:"allow" doc:"What the key allows: transfer, update or both. Allowing updates needs the right to publish."`
	Names     []string  `json:"names,omitempty" doc:"Full names that updates can change. One label can be *, which matches one or more labels."`
	Types     []string  `json:"types,omitempty" doc:"The record types that updates can change."`
	Notify    []string  `json:"notify,omitempty" doc:"IP addresses of secondaries to notify, with optional ports. Operators only."`
	ExpiresAt time.Time `json:"expires_at,omitzero" doc:"When the key stops working."`
	Secret    string    `json:"secret,omitempty" doc:"An existing secret of 16 to 256 bytes, in base64. By default, one is generated. A key covers each zone that has its name, algorithm and secret."`
}

// TSIGKeyChange is the result of adding or revoking a TSIG key.
type TSIGKeyChange struct {
	TSIGKey
	Secret       string   `json:"secret,omitempty" doc:"The generated secret of a new key, in base64. It cannot be read again."`
	Lagging      int      `json:"lagging" doc:"The number of nodes that had not applied the change after a few seconds."`
	LaggingNodes []string `json:"lagging_nodes,omitempty" doc:"The names of those nodes, each with its error, if any. Operators only."`
	Unconfirmed  bool     `json:"unconfirmed,omitzero" doc:"The change is saved, but the reports of the nodes could not be read."`
}

// TSIGKeys lists all TSIG keys of a zone by name, without their secrets.
func (c *Client) TSIGKeys(ctx context.Context, zoneName string) (*Page[TSIGKey], error) {
	return get[Page[TSIGKey]](ctx, c, path("v1", "zones", zoneName, "tsig-keys"), nil)
}

// AddTSIGKey adds a key to a published zone, and waits briefly for the nodes. It needs no apply.
func (c *Client) AddTSIGKey(ctx context.Context, zoneName string, k NewTSIGKey) (*TSIGKeyChange, error) {
	return exchange[TSIGKeyChange](ctx, c, http.MethodPost, path("v1", "zones", zoneName, "tsig-keys"), k)
}

// RevokeTSIGKey removes a key, and waits briefly for the nodes. Its updates that are still queued fail.
func (c *Client) RevokeTSIGKey(ctx context.Context, zoneName, name string) (*TSIGKeyChange, error) {
	return exchange[TSIGKeyChange](ctx, c, http.MethodPost, path("v1", "zones", zoneName, "tsig-keys", name, "revoke"), nil)
}
