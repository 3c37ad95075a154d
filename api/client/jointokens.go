package client

import (
	"context"
	"net/http"
	"time"
)

// NewJoinToken is a request for a token that lets new nodes register themselves. The specification of
// the node protocol describes the encrypted values, and how to assemble the token for gdn join.
type NewJoinToken struct {
	LifetimeSeconds     uint32 `json:"lifetime_seconds,omitzero" doc:"The time until the token expires: by default an hour, and at most 30 days."`
	Uses                int    `json:"uses,omitzero" doc:"How many nodes can join: by default 1, and at most 10000."`
	EncryptedSettings   string `json:"encrypted_settings" doc:"The nodes' variables, encrypted by the client."`
	EncryptedIdentities string `json:"encrypted_identities" doc:"The nodes' age identities, encrypted by the client."`
}

// JoinToken describes a join token without its secret.
type JoinToken struct {
	ID        string    `json:"id" doc:"The token's ID."`
	CreatedBy string    `json:"created_by" doc:"The operator who created the token."`
	ExpiresAt time.Time `json:"expires_at" doc:"When the token expires."`
	Uses      int       `json:"uses" doc:"How many nodes can join in total."`
	Used      int       `json:"used" doc:"How many nodes have joined."`
}

// CreatedJoinToken is the result of [Client.CreateJoinToken].
type CreatedJoinToken struct {
	JoinToken
	Secret    string   `json:"secret" doc:"What a node presents. It cannot be retrieved later."`
	PublicKey string   `json:"public_key" doc:"The signing key that has issued the node listener's certificate."`
	Addresses []string `json:"addresses" doc:"Each host:port at which the control plane expects its node listener to be reachable."`
}

// CreateJoinToken creates a join token, and opens the node listener of every control plane. Operators
// only.
func (c *Client) CreateJoinToken(ctx context.Context, t NewJoinToken) (*CreatedJoinToken, error) {
	return exchange[CreatedJoinToken](ctx, c, http.MethodPost, "/v1/join-tokens", t)
}

// JoinTokens lists the join tokens that can still be used. Operators only.
func (c *Client) JoinTokens(ctx context.Context, o PageOptions) (*Page[JoinToken], error) {
	return get[Page[JoinToken]](ctx, c, "/v1/join-tokens", o.values(nil))
}

// RevokeJoinToken makes a join token unusable. The nodes that have joined remain. Operators only.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) error {
	return c.delete(ctx, path("v1", "join-tokens", id), WriteOptions{})
}
