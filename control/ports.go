package control

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// Errors common to all store interfaces. Implementations wrap them with context, so test for them
// with errors.Is.
var (
	// ErrNotFound means that the row does not exist or belongs to another workspace. The two cases
	// are indistinguishable.
	ErrNotFound = errors.New("not found")
	// ErrExists means that a row with the same key already exists.
	ErrExists = errors.New("already exists")
	// ErrConflict means that the row changed after its revision was read. Read it again before
	// retrying.
	ErrConflict = errors.New("changed concurrently")
)

// Page selects up to Limit rows (1 to 1,000) of a listing, starting after the row whose key is
// After. An empty After starts at the beginning.
type Page struct {
	After string
	Limit int
}

// EditStore stores the editable zone configuration. Each method runs in one transaction, which
// includes its audit entry and is durable when the method returns nil. Every call is scoped to
// workspace ws, and returns ErrNotFound for zones in other workspaces.
type EditStore interface {
	// CreateZone inserts a zone. It returns ErrExists if the workspace has a zone with that name,
	// and a *ZoneClashError if it conflicts with a zone in another workspace. The check must be
	// safe against concurrent zone creation and deletion.
	CreateZone(ctx context.Context, ws string, z ZoneRow, a AuditEntry) error
	DeleteZone(ctx context.Context, ws string, id zone.ID, a AuditEntry) error
	// ZoneByName and ZoneByID return a zone, or ErrNotFound.
	ZoneByName(ctx context.Context, ws string, name zone.Name) (ZoneRow, error)
	ZoneByID(ctx context.Context, ws string, id zone.ID) (ZoneRow, error)
	// ListZones lists zones by name. The page key is the name.
	ListZones(ctx context.Context, ws string, p Page) ([]ZoneRow, error)
	// ListRecords lists records by name, type, content and ID. The page key is the record ID.
	ListRecords(ctx context.Context, ws string, id zone.ID, f RecordFilter, p Page) ([]RecordRow, error)
	// ReadRecords returns a zone's records and revision from one consistent read.
	ReadRecords(ctx context.Context, ws string, id zone.ID) ([]RecordRow, int64, error)
	// ChangeRecords atomically deletes, updates and inserts records, in that order. It returns
	// ErrConflict if ifRevision is neither 0 nor the zone's revision. It returns ErrExists for a
	// duplicate name, type and content, and ErrNotFound for a record ID that is not in the zone.
	ChangeRecords(ctx context.Context, ws string, id zone.ID, ch RecordChange, ifRevision int64, a AuditEntry) error
	// Object returns an object, or ErrNotFound. ListObjects lists objects by name.
	Object(ctx context.Context, ws string, id zone.ID, kind ObjectKind, name string) (ObjectRow, error)
	ListObjects(ctx context.Context, ws string, id zone.ID, kind ObjectKind) ([]ObjectRow, error)
	// PutObject inserts or replaces an object and returns its new revision. If ifRevision is
	// Absent, an existing object causes ErrExists. Any other value except Any must match the
	// object's revision, or the result is ErrConflict.
	PutObject(ctx context.Context, ws string, id zone.ID, o ObjectRow, ifRevision int64, a AuditEntry) (int64, error)
	DeleteObject(ctx context.Context, ws string, id zone.ID, kind ObjectKind, name string, ifRevision int64, a AuditEntry) error
}

// PublishStore holds snapshots, their activations and the generation counter.
type PublishStore interface {
	// ReadConfiguration returns the saved zones of all workspaces, ordered by zone ID, with their
	// workspace plans' ceilings. It uses one consistent read.
	ReadConfiguration(ctx context.Context) ([]snapshot.ZoneInput, error)
	Platform(ctx context.Context) (Platform, error)
	// RecordAhead stores n and writes the audit entry if n is newer than any stored AheadNode, and is
	// either newer than the platform's epoch and generation or Missing from the current epoch.
	RecordAhead(ctx context.Context, n AheadNode, a AuditEntry) (recorded bool, err error)
	// BumpEpoch raises the epoch, deletes RecordAhead proofs from earlier epochs, and advances the
	// version sequence to at least b.Version. It returns ErrConflict and changes nothing if the
	// current epoch is not b.SeenEpoch.
	BumpEpoch(ctx context.Context, b EpochBump) error
	// Live returns the live snapshot's row, or ErrNotFound if nothing is published.
	Live(ctx context.Context) (SnapshotRow, error)
	// Sealed returns the signed payload of a version, or ErrNotFound.
	Sealed(ctx context.Context, version uint64) (seal.Sealed, error)
	// SnapshotByVersion returns the row of a version without its payload, or ErrNotFound.
	SnapshotByVersion(ctx context.Context, version uint64) (SnapshotRow, error)
	// Activated returns the version and content hash of an activation, which may be a trial. It
	// returns ErrNotFound if there was no such activation.
	Activated(ctx context.Context, epoch, generation uint64) (version uint64, contentHash string, err error)
	// NextVersion allocates a version number. Numbers are never reused.
	NextVersion(ctx context.Context) (uint64, error)
	// Publish makes p.Activation's version live. In one transaction it stores p.Insert, p.Reseal
	// and p.Replay if set, switches the active row, advances the generation to
	// p.Activation.Generation and writes the audit entries.
	//
	// It changes nothing and returns ErrConflict if the current generation is not p.SeenGeneration,
	// or ErrNodeAhead if a RecordAhead proof is stored.
	Publish(ctx context.Context, p Publication) error
	// History lists snapshots, newest first. The page key is the version in decimal.
	History(ctx context.Context, p Page) ([]SnapshotRow, error)
	// Revisions returns, in one cheap query, the counters used to invalidate in-memory caches.
	Revisions(ctx context.Context) (Revisions, error)
	// Changes returns a channel that signals when Revisions may have changed. It includes changes
	// by other processes if the database supports that. Signals may be lost, late, spurious or
	// coalesced. The channel is closed once ctx is done and the listener has stopped.
	Changes(ctx context.Context) <-chan struct{}
}

// ReplayStore stores the results of requests that have an idempotency key. It retains the newest
// MaxReplays results for up to ReplayAge.
type ReplayStore interface {
	// Replay returns the result stored under a user's key, or ErrNotFound if it is missing or has
	// reached ReplayAge at time now.
	Replay(ctx context.Context, userID, key string, now time.Time) (Replay, error)
	// PutReplay stores r. It returns ErrExists if the key has a result that has not expired by
	// r.At.
	PutReplay(ctx context.Context, r Replay) error
}

// DirectoryStore stores workspaces, workspace plans, users, tokens and nodes.
type DirectoryStore interface {
	CreateWorkspace(ctx context.Context, w Workspace, a AuditEntry) error
	ListWorkspaces(ctx context.Context, p Page) ([]Workspace, error) // sorted by name
	WorkspaceByID(ctx context.Context, id string) (Workspace, error)
	WorkspaceByName(ctx context.Context, name string) (Workspace, error)
	UpdateWorkspace(ctx context.Context, w Workspace, a AuditEntry) error // sets name and plan
	PutPlan(ctx context.Context, p zone.Plan, a AuditEntry) error
	ListPlans(ctx context.Context) ([]zone.Plan, error)
	CreateUser(ctx context.Context, u User, a AuditEntry) error
	ListUsers(ctx context.Context, p Page) ([]User, error) // sorted by email
	UserByEmail(ctx context.Context, email string) (User, error)
	SetMembership(ctx context.Context, m Membership, a AuditEntry) error
	ListMemberships(ctx context.Context, userID string) ([]Membership, error)
	CreateToken(ctx context.Context, t Token, a AuditEntry) error
	// ListTokens lists the tokens of ws, or all tokens if ws is empty, newest first. The page key
	// is the ID.
	ListTokens(ctx context.Context, ws string, p Page) ([]Token, error)
	// RevokeToken revokes a token. The audit entry goes to the token's workspace, regardless of the
	// caller's.
	RevokeToken(ctx context.Context, ws, id string, at time.Time, a AuditEntry) error
	// TokenByHash returns an unrevoked token and its principal, or ErrNotFound. The caller must
	// check expiry.
	TokenByHash(ctx context.Context, hash [32]byte) (Token, Principal, error)
	CreateNode(ctx context.Context, n Node, t Token, a AuditEntry) error
	ListNodes(ctx context.Context) ([]Node, error)                 // sorted by name
	DeleteNode(ctx context.Context, id string, a AuditEntry) error // also deletes its tokens
	// RecordNodes stores a batch of node reports in one transaction. It ignores reports from
	// deleted nodes.
	RecordNodes(ctx context.Context, seen []NodeReport, a []AuditEntry) error
}

// AuditStore gives access to the audit log. Methods that change data write their own entries;
// Append writes any others.
type AuditStore interface {
	Append(ctx context.Context, a AuditEntry) error
	// ListAudit lists the entries of ws, or all entries if ws is empty, newest first. The page key
	// is the ID.
	ListAudit(ctx context.Context, ws string, p Page) ([]AuditEntry, error)
}

// RolloutStore stores the rollout data that the Cohort does not. A store joined to a cohort updates
// both in one transaction and takes the cohort's lock first. Joining also affects other Store
// methods:
//
//   - Publish sets the cohort's committed pointer. It returns ErrConflict unless the activation's
//     generation is greater than the cohort's.
//   - Publish and BumpEpoch return a *RolloutOpenError while a rollout is open.
//   - DeleteNode removes the node from the roster, and CreateNode adds it if Node.Cohort is set.
//     These roster changes return a *RolloutOpenError during a trial.
type RolloutStore interface {
	// ClusterSettings returns the rollout settings. Only ConfirmWindow can be zero.
	ClusterSettings(ctx context.Context) (ClusterSettings, error)
	// PutClusterSettings replaces the settings and returns the new revision. It returns ErrConflict
	// if c.Revision is not current.
	PutClusterSettings(ctx context.Context, c ClusterSettings, a AuditEntry) (int64, error)
	// ProposeRollout proposes a candidate to the cohort without making it live. The same
	// transaction stores n.Insert or n.Reseal, n.Row and the results of n.Complete.
	//
	// It returns ErrConflict if the generation, epoch or roster has changed since n was built. It
	// can also return ErrNodeAhead, *RolloutOpenError, barrier.ErrNoBaseline and
	// barrier.ErrInvalid.
	ProposeRollout(ctx context.Context, n NewRollout) (barrier.Rollout, error)
	// RolloutRows returns the rows for ids in any order, omitting unknown IDs.
	RolloutRows(ctx context.Context, ids []barrier.RolloutID) ([]RolloutRow, error)
	// SetCohort adds a node to the roster or removes it. It writes the audit entry only if
	// membership changed. It returns ErrNotFound for an unknown node, a *RolloutOpenError during a
	// trial, and barrier.ErrInvalid if the roster is full.
	SetCohort(ctx context.Context, nodeID string, member bool, a AuditEntry) (changed bool, err error)
	// AdoptLive sets the cohort's committed pointer to the live snapshot if it is unset, for
	// example after a migration.
	AdoptLive(ctx context.Context) error
}

// Store combines all the storage interfaces that Service needs.
type Store interface {
	EditStore
	PublishStore
	RolloutStore
	ReplayStore
	DirectoryStore
	AuditStore
	PurgeStore
	Close() error
}
