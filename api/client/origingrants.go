package client

import (
	"context"
	"net/http"
	"time"
)

// OriginGrant lets a workspace use origins in a private range, or the files in a directory.
// Workspaces without a grant cannot use them.
type OriginGrant struct {
	Range       string    `json:"range" doc:"The range in CIDR notation, or the absolute path of a directory."`
	Workspace   string    `json:"workspace,omitempty" doc:"The workspace's name. It is omitted if the workspace was deleted."`
	WorkspaceID string    `json:"workspace_id" doc:"The workspace's ID."`
	GrantedAt   time.Time `json:"granted_at" doc:"When the range was granted. It is zero for the range private."`
	Allowed     bool      `json:"allowed" doc:"Whether the control plane's GUARDYN_ALLOWED_ORIGINS includes any of the range. A grant does not widen it. True for a directory, which only nodes allow."`
	Zone        string    `json:"zone,omitempty" doc:"Set in an inherited grant: the only zone that it is for, which served the directory before that needed a grant."`
}

// OriginGrants lists all grants by range.
type OriginGrants struct {
	Grants     []OriginGrant  `json:"grants" doc:"The grants, by range."`
	Inherited  []OriginGrant  `json:"inherited,omitempty" doc:"The inherited grants of directories, which are for one zone and reserve nothing."`
	Unreserved []OriginGrant  `json:"unreserved,omitempty" doc:"With several workspaces, the grants of the range private, which stands for every private address that no granted range contains."`
	OldNodes   []string       `json:"old_nodes,omitempty" doc:"The active nodes that are too old to enforce grants."`
	CutOff     []Problem      `json:"cut_off,omitempty" doc:"After a request to grant or revoke: the published origins and directories that lose access."`
	Effects    []ImpactEffect `json:"effects,omitempty" doc:"After a request to grant: cut_off as one effect, which needs consent."`
	Closed     []string       `json:"closed,omitempty" doc:"The directories that no workspace can serve, because their last grant was revoked."`
}

// NewOriginGrant is a request to grant a range.
type NewOriginGrant struct {
	Range            string   `json:"range" doc:"A private or loopback range in CIDR notation, one address, the absolute path of a directory on the nodes, or private for all unreserved ranges."`
	Workspaces       []string `json:"workspaces" doc:"The names or IDs of the workspaces to add."`
	AcceptDisruption bool     `json:"accept_disruption,omitzero" doc:"Grant it even if published sites of other workspaces lose it."`
	Accept           []string `json:"accept,omitempty" doc:"The accept value of that effect, as consent to only those losses."`
	DryRun           bool     `json:"dry_run,omitzero" doc:"Return what would lose access, without granting anything."`
}

// OriginRevocation is a request to revoke a grant.
type OriginRevocation struct {
	Range     string `json:"range" doc:"The range or directory of the grant."`
	Workspace string `json:"workspace" doc:"The name or ID of the workspace."`
}

// OriginGrants lists the grants of private ranges. Operators only.
func (c *Client) OriginGrants(ctx context.Context) (*OriginGrants, error) {
	return get[OriginGrants](ctx, c, "/v1/origin-grants", nil)
}

// GrantOrigins grants a range and returns all grants. It fails if an active node is too old to
// enforce them. Operators only.
func (c *Client) GrantOrigins(ctx context.Context, g NewOriginGrant) (*OriginGrants, error) {
	return exchange[OriginGrants](ctx, c, http.MethodPost, "/v1/origin-grants", g)
}

// RevokeOrigins revokes a grant and returns the remaining ones. Revoking the last grant of a range
// opens it to every workspace, unless a wider range is granted. Operators only.
func (c *Client) RevokeOrigins(ctx context.Context, r OriginRevocation) (*OriginGrants, error) {
	return exchange[OriginGrants](ctx, c, http.MethodPost, "/v1/origin-grants/revoke", r)
}

// Directories says from where a workspace may serve files.
type Directories struct {
	Granted    []string `json:"granted" doc:"The directories that are granted to the workspace or to one of its zones."`
	NeedsGrant bool     `json:"needs_grant" doc:"The workspace can use no others."`
}

// Directories returns the directories that are granted to the token's workspace.
func (c *Client) Directories(ctx context.Context) (*Directories, error) {
	return get[Directories](ctx, c, "/v1/directories", nil)
}
