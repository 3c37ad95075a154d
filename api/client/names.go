package client

import (
	"context"
	"net/http"
	"time"
)

// Claim is the relation of a workspace to a domain name: a saved zone, or the name of a deleted one.
type Claim struct {
	Name      string    `json:"name" doc:"The domain name."`
	Workspace string    `json:"workspace" doc:"The name of the workspace."`
	State     string    `json:"state" enum:"verified,unverified,withdrawn,reserved" doc:"Whether the workspace has the right to the name. It is reserved if the zone was deleted, and withdrawn if the parent zone's consent was."`
	Since     time.Time `json:"since" doc:"When the zone was created or the name was reserved."`
	Proof     *Proof    `json:"proof,omitzero" doc:"The record that verifies the zone, if it is unverified."`
	Obstacle  string    `json:"obstacle,omitempty" doc:"Why the proof would not be enough now, and what to do. Absent in a list."`
}

// Proof is a TXT record to add at a domain's current DNS provider.
type Proof struct {
	Name string `json:"name" doc:"The full name of the TXT record."`
	Text string `json:"text" doc:"The text of the TXT record."`
}

// Approval is an operator's request to verify a zone.
type Approval struct {
	Workspace string `json:"workspace,omitempty" doc:"The name or ID of the zone's workspace. It is needed only if several have the zone."`
}

// Transfer is an operator's request to move a zone to another workspace.
type Transfer struct {
	To   string `json:"to" doc:"The name or ID of the workspace that receives the zone."`
	From string `json:"from,omitempty" doc:"The name or ID of the zone's workspace. It is needed only if several have an unverified zone of the name."`
}

// Claims lists by name the unverified zones and reserved names of the workspace. For an operator, it
// lists those of all workspaces.
func (c *Client) Claims(ctx context.Context, o PageOptions) (*Page[Claim], error) {
	return get[Page[Claim]](ctx, c, path("v1", "claims"), o.values(nil))
}

// Claim returns the workspace's zone or reservation with this name.
func (c *Client) Claim(ctx context.Context, name string) (*Claim, error) {
	return get[Claim](ctx, c, path("v1", "claims", name), nil)
}

// ProveZone verifies a zone of the workspace. It fails with the problem proof_missing if public DNS
// does not have the zone's [Proof].
func (c *Client) ProveZone(ctx context.Context, name string) (*Claim, error) {
	return exchange[Claim](ctx, c, http.MethodPost, path("v1", "claims", name, "prove"), nil)
}

// ApproveZone verifies a zone of any workspace without a proof. The caller must be an operator.
func (c *Client) ApproveZone(ctx context.Context, name string, r Approval) (*Claim, error) {
	return exchange[Claim](ctx, c, http.MethodPost, path("v1", "claims", name, "approve"), r)
}

// TransferZone moves a zone and its history to another workspace. The caller must be an operator.
func (c *Client) TransferZone(ctx context.Context, name string, r Transfer) (*Claim, error) {
	return exchange[Claim](ctx, c, http.MethodPost, path("v1", "claims", name, "transfer"), r)
}

// ReleaseName ends the reservation of a deleted zone's name, and returns that reservation. The caller
// must be an editor of its workspace, or an operator.
func (c *Client) ReleaseName(ctx context.Context, name string) (*Claim, error) {
	return exchange[Claim](ctx, c, http.MethodPost, path("v1", "claims", name, "release"), nil)
}
