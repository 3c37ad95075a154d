package model

import (
	"time"

	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// Workspace is a tenant.
type Workspace struct {
	ID        string
	Name      string
	Plan      string
	CreatedAt time.Time
}

// User is a person or a service account. Operator grants platform-wide privileges.
type User struct {
	ID        string
	Email     string
	Operator  bool
	CreatedAt time.Time
}

// Role is a user's permission level in a workspace.
type Role string

// Workspace roles. Each includes the permissions of those listed before it.
const (
	RoleViewer Role = "viewer"
	RoleEditor Role = "editor"
	RoleAdmin  Role = "admin"
)

// Membership assigns a user a role in a workspace. An empty Role removes the membership.
type Membership struct {
	UserID    string
	Workspace string
	Role      Role
}

// Token is a credential for a node, or for a user in one workspace. Only the BLAKE3-256 hash of its
// secret is stored.
type Token struct {
	ID        string
	Name      string
	Hash      [32]byte
	UserID    string // exactly one of UserID and NodeID is set
	NodeID    string
	Workspace string // empty for a node token
	CreatedAt time.Time
	ExpiresAt time.Time // zero if the token never expires
	RevokedAt time.Time // zero if not revoked
	// Scope is nil if the token has all the rights of its user.
	Scope *TokenScope
	// GrantedBy is the ID of the operator who granted plan or publish. The store clears it when that
	// user stops being an operator, which withdraws those actions.
	GrantedBy string
	// Parent is the ID of the token that created this one, if that has a scope or belongs to a viewer
	// or an editor. Revoking it revokes this one too.
	Parent string
	// Delegated marks a token that an admin issued for another member. It never has operator rights.
	Delegated bool

	Issuer Issuer
	// Origin is that of a new token. The store does not read it back.
	Origin Origin
}

// Principal is the authenticated user or node behind a request.
type Principal struct {
	TokenID       string
	UserID        string // empty for a node
	Email         string
	Operator      bool
	Workspace     string
	WorkspaceName string
	Role          Role // in Workspace
	NodeID        string
	NodeName      string
	// From is the remote address for the audit log. The request handler sets it.
	From string
	// These fields repeat the restrictions of the Token. A restricted principal is never an Operator.
	Scope     *TokenScope
	Expires   time.Time
	GrantedBy string
	Delegated bool
	// InScope is set by For.
	InScope bool
	Source  Source

	issuer        Issuer // see IssuerOf
	vouches       bool   // see Vouches
	adminsPublish bool   // see PublishesAsAdmin
}

// Node is a registered edge node and its last reported state.
type Node struct {
	ID        string
	Name      string
	Address   string // last remote address
	CreatedAt time.Time
	LastSeen  time.Time
	// Acked is the latest acknowledgement, or nil. LastError persists until an acknowledgement
	// without an error arrives.
	Acked     *nodeproto.Ack
	AckedAt   time.Time
	LastError *nodeproto.AckError
	// TrustedKeys holds the sorted key IDs that the node reported at KeysAt, or nil if it never
	// has. FreshAt is when the node was last sent a freshness proof.
	TrustedKeys []seal.KeyID
	KeysAt      time.Time
	FreshAt     time.Time
	// Cohort reports whether the node takes part in coordinated rollouts. The store reads it in
	// CreateNode but never sets it.
	Cohort bool
	// Duplicated reports that several processes use the node's token. A restart clears it.
	Duplicated bool
}

// NodeReport updates a node's last contact and any other non-zero fields. All times are in database
// time.
type NodeReport struct {
	NodeID  string
	Address string
	SeenAt  time.Time
	Ack     *nodeproto.Ack
	FreshAt time.Time
	// Now is the time of the write. Stored times later than Now are assumed to come from a faulty
	// clock. Zero disables this check.
	Now time.Time
	// TrustedKeys is sorted. KeysAudit is written if these keys replace a different set.
	TrustedKeys []seal.KeyID
	KeysAudit   AuditEntry
}
