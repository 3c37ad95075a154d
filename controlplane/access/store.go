package access

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store holds accounts and the audit log. Each write is one transaction that includes its audit
// entry and its checks, and is durable when the method returns nil.
type Store interface {
	// ZoneByName and ZoneByID return a zone, or ErrNotFound.
	ZoneByName(ctx context.Context, ws string, name zone.Name) (model.ZoneRow, error)
	ZoneByID(ctx context.Context, ws string, id zone.ID) (model.ZoneRow, error)
	// ListZones lists zones by name. The page key is the name.
	ListZones(ctx context.Context, ws string, p model.Page) ([]model.ZoneRow, error)

	CreateWorkspace(ctx context.Context, w model.Workspace, a model.AuditEntry) error
	ListWorkspaces(ctx context.Context, p model.Page) ([]model.Workspace, error) // sorted by name
	WorkspaceByID(ctx context.Context, id string) (model.Workspace, error)
	WorkspaceByName(ctx context.Context, name string) (model.Workspace, error)
	UpdateWorkspace(ctx context.Context, w model.Workspace, a model.AuditEntry) error // sets name and plan
	PutPlan(ctx context.Context, p zone.Plan, a model.AuditEntry) error
	ListPlans(ctx context.Context) ([]zone.Plan, error)
	CreateUser(ctx context.Context, u model.User, a model.AuditEntry) error
	ListUsers(ctx context.Context, p model.Page) ([]model.User, error) // sorted by email
	UserByEmail(ctx context.Context, email string) (model.User, error)
	SetMembership(ctx context.Context, m model.Membership, a model.AuditEntry) error
	ListMemberships(ctx context.Context, userID string) ([]model.Membership, error)
	CreateToken(ctx context.Context, t model.Token, a model.AuditEntry) error
	// RevokeToken revokes a token. The audit entry goes to the token's workspace, regardless of the
	// caller's.
	RevokeToken(ctx context.Context, ws, id string, at time.Time, a model.AuditEntry) error
	// TokenByHash returns an unrevoked token and its principal, or ErrNotFound. The caller must
	// check expiry.
	TokenByHash(ctx context.Context, hash [32]byte) (model.Token, model.Principal, error)

	// Append writes an audit entry that belongs to no other write.
	Append(ctx context.Context, a model.AuditEntry) error

	// SetOperator and DeleteUser return ErrInUse if no operator would remain.
	SetOperator(ctx context.Context, userID string, operator bool, a model.AuditEntry) error
	DeleteUser(ctx context.Context, userID string, entries ...model.AuditEntry) error
	// DeleteWorkspace applies the zone deletions, then deletes the workspace with its memberships and
	// tokens. It returns ErrInUse if a zone remains.
	DeleteWorkspace(ctx context.Context, ws string, zones []model.ZoneChange, a model.AuditEntry) error
	// DeletePlan returns ErrInUse if a workspace has the plan.
	DeletePlan(ctx context.Context, name string, a model.AuditEntry) error
	CountZones(ctx context.Context, ws string) (int, error)
	// WorkspaceMembers lists the members of ws by email address.
	WorkspaceMembers(ctx context.Context, ws string) ([]WorkspaceMember, error)
	// PutWorkspaceMember sets the role of u.Email, and inserts u if the address is new. An empty role
	// removes the member and revokes their tokens for ws, except an operator's own. It returns
	// ErrInUse if no admin would remain, and a *ProblemsError if it would exceed limit members.
	PutWorkspaceMember(ctx context.Context, ws string, u model.User, role model.Role, limit int, a model.AuditEntry) error

	// ZoneOwners returns the workspaces of saved and deleted zones. It omits unknown IDs.
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
	// ZonesNamed returns the workspaces of the saved and deleted zones that have this name.
	ZonesNamed(ctx context.Context, name zone.Name) (map[zone.ID]string, error)

	// NodeTokens returns the principals of all unrevoked node tokens, by hash.
	NodeTokens(ctx context.Context) (map[[32]byte]model.Principal, error)

	// The methods that take the hash of a session return ErrNotFound if it is unknown.

	// CreateSession also deletes expired sessions and those beyond MaxSessions.
	CreateSession(ctx context.Context, s Session, a model.AuditEntry) error
	// SessionOwner returns the token, if any, and the user of an unexpired session or link. It
	// returns ErrNotFound if the token is revoked.
	SessionOwner(ctx context.Context, hash [32]byte, link bool, now time.Time) (model.Token, model.Principal, error)
	// DeleteSession succeeds for only one of several concurrent callers.
	DeleteSession(ctx context.Context, hash [32]byte, a ...model.AuditEntry) error
	SetSessionWorkspace(ctx context.Context, hash [32]byte, ws string) error
	// UserWorkspaces lists, by name, up to MaxPage workspaces in which a user has a role.
	UserWorkspaces(ctx context.Context, userID string) ([]SessionWorkspace, error)
	// SyncIdentity returns the user of an identity. It applies g, withdraws what only the previous
	// call granted, and records a if any right changes. A new identity is attached to the user with
	// the address of u, who is inserted if g grants anything. It returns ErrIdentityEmail if a new
	// identity has no address, ErrIdentityTaken or ErrIdentityNoRole.
	SyncIdentity(ctx context.Context, issuer, subject string, u model.User, g Grants, a model.AuditEntry) (model.User, error)
}

// Index reads the tokens and audit entries of workspace ws, or of the platform if ws is empty.
type Index interface {
	// TokenPage lists tokens, newest first. It includes revoked ones, as does TokenByID. An empty
	// userID matches all users.
	TokenPage(ctx context.Context, ws, userID string, p model.Page) (model.Listing[model.Token], error)
	TokenByID(ctx context.Context, ws, id string) (model.Token, error)
	// TokenDetails returns what is known about up to model.MaxPage tokens, by ID.
	TokenDetails(ctx context.Context, ids []string) (map[string]TokenDetails, error)
	// SaveTokenUses advances the last use of tokens, by ID. It ignores unknown ones.
	SaveTokenUses(ctx context.Context, uses map[string]time.Time) error
	// AuditPage lists the entries that match f, newest first.
	AuditPage(ctx context.Context, ws string, f AuditFilter, p model.Page) (model.Listing[model.AuditEntry], error)
}

// People holds invitations, and what is known about the addresses of external identities. Its writes
// are transactions, like those of Store.
type People interface {
	// Invite is like PutWorkspaceMember for a role that the user has not accepted. If the user has
	// access elsewhere and none to ws, it records only an invitation and reports true. Invitations
	// count towards limit.
	Invite(ctx context.Context, ws string, u model.User, role model.Role, limit int, a model.AuditEntry) (invited bool, err error)
	// PendingInvitations lists invitations by workspace name and address. An empty ws or userID
	// matches all.
	PendingInvitations(ctx context.Context, ws, userID string) ([]Invitation, error)
	// EndInvitation deletes an invitation, or returns ErrNotFound. The user then has its role if
	// accepted is set, and otherwise neither a role nor tokens in ws.
	EndInvitation(ctx context.Context, ws, userID string, accepted bool, a model.AuditEntry) error

	// SyncAssumedIdentity is like SyncIdentity for an address that the provider did not verify. It
	// returns ErrIdentityOperator instead of attaching the identity to an operator. SetOperator and
	// RecoverOperator refuse the user until SyncIdentity has confirmed the address.
	SyncAssumedIdentity(ctx context.Context, issuer, subject string, u model.User, g Grants, a model.AuditEntry) (model.User, error)
}
