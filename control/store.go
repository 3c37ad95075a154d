package control

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/internal/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/protocol/managed"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// The contract of each method is documented on the Store interfaces under internal/controlplane.
// Package store/storetest checks an implementation.

// EditStore stores the editable zone configuration. Each method runs in one transaction, which
// includes its audit entry and is durable when the method returns nil. Every call is scoped to
// workspace ws, and returns ErrNotFound for zones in other workspaces.
type EditStore interface {
	CreateZone(ctx context.Context, ws string, z ZoneRow, a AuditEntry) error
	DeleteZone(ctx context.Context, ws string, id zone.ID, a AuditEntry) error
	ZoneByName(ctx context.Context, ws string, name zone.Name) (ZoneRow, error)
	ZoneByID(ctx context.Context, ws string, id zone.ID) (ZoneRow, error)
	ListZones(ctx context.Context, ws string, p Page) ([]ZoneRow, error)
	ListRecords(ctx context.Context, ws string, id zone.ID, f RecordFilter, p Page) ([]RecordRow, error)
	ReadRecords(ctx context.Context, ws string, id zone.ID) ([]RecordRow, int64, error)
	ChangeRecords(ctx context.Context, ws string, id zone.ID, ch RecordChange, ifRevision int64, a AuditEntry) error
	Object(ctx context.Context, ws string, id zone.ID, kind ObjectKind, name string) (ObjectRow, error)
	ListObjects(ctx context.Context, ws string, id zone.ID, kind ObjectKind) ([]ObjectRow, error)
	PutObject(ctx context.Context, ws string, id zone.ID, o ObjectRow, ifRevision int64, a AuditEntry) (int64, error)
	DeleteObject(ctx context.Context, ws string, id zone.ID, kind ObjectKind, name string, ifRevision int64, a AuditEntry) error
}

// PublishStore holds snapshots, their activations and the generation counter.
type PublishStore interface {
	ReadConfiguration(ctx context.Context) ([]snapshot.ZoneInput, error)
	Platform(ctx context.Context) (Platform, error)
	RecordAhead(ctx context.Context, n AheadNode, a AuditEntry) (recorded bool, err error)
	BumpEpoch(ctx context.Context, b EpochBump) error
	Live(ctx context.Context) (SnapshotRow, error)
	Sealed(ctx context.Context, version uint64) (seal.Sealed, error)
	SnapshotByVersion(ctx context.Context, version uint64) (SnapshotRow, error)
	Activated(ctx context.Context, epoch, generation uint64) (version uint64, contentHash string, err error)
	NextVersion(ctx context.Context) (uint64, error)
	Publish(ctx context.Context, p Publication) error
	History(ctx context.Context, p Page) ([]SnapshotRow, error)
	Revisions(ctx context.Context) (Revisions, error)
	Changes(ctx context.Context) <-chan struct{}
}

// ReplayStore stores the results of requests that have an idempotency key. It retains the newest
// MaxReplays results for up to ReplayAge.
type ReplayStore interface {
	Replay(ctx context.Context, userID, key string, now time.Time) (Replay, error)
	PutReplay(ctx context.Context, r Replay) error
}

// DirectoryStore stores workspaces, workspace plans, users, tokens and nodes.
type DirectoryStore interface {
	CreateWorkspace(ctx context.Context, w Workspace, a AuditEntry) error
	ListWorkspaces(ctx context.Context, p Page) ([]Workspace, error)
	WorkspaceByID(ctx context.Context, id string) (Workspace, error)
	WorkspaceByName(ctx context.Context, name string) (Workspace, error)
	UpdateWorkspace(ctx context.Context, w Workspace, a AuditEntry) error
	PutPlan(ctx context.Context, p zone.Plan, a AuditEntry) error
	ListPlans(ctx context.Context) ([]zone.Plan, error)
	CreateUser(ctx context.Context, u User, a AuditEntry) error
	ListUsers(ctx context.Context, p Page) ([]User, error)
	UserByEmail(ctx context.Context, email string) (User, error)
	SetMembership(ctx context.Context, m Membership, a AuditEntry) error
	ListMemberships(ctx context.Context, userID string) ([]Membership, error)
	CreateToken(ctx context.Context, t Token, a AuditEntry) error
	ListTokens(ctx context.Context, ws string, p Page) ([]Token, error)
	RevokeToken(ctx context.Context, ws, id string, at time.Time, a AuditEntry) error
	TokenByHash(ctx context.Context, hash [32]byte) (Token, Principal, error)
	CreateNode(ctx context.Context, n Node, t Token, a AuditEntry) error
	ListNodes(ctx context.Context) ([]Node, error)
	DeleteNode(ctx context.Context, id string, a AuditEntry) error
	RecordNodes(ctx context.Context, seen []NodeReport, a []AuditEntry) error
}

// AuditStore gives access to the audit log. Methods that change data write their own entries;
// Append writes any others.
type AuditStore interface {
	Append(ctx context.Context, a AuditEntry) error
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
//     During a trial, they leave the roster as it is, and may return a *RolloutOpenError.
type RolloutStore interface {
	ClusterSettings(ctx context.Context) (ClusterSettings, error)
	PutClusterSettings(ctx context.Context, c ClusterSettings, a AuditEntry) (int64, error)
	ProposeRollout(ctx context.Context, n NewRollout) (barrier.Rollout, error)
	RolloutRows(ctx context.Context, ids []barrier.RolloutID) ([]RolloutRow, error)
	SetCohort(ctx context.Context, nodeID string, member bool, a AuditEntry) (changed bool, err error)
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

// AccountStore is an optional extension of Store that Accounts needs. Each write is one transaction
// that includes its audit entry and its checks.
type AccountStore interface {
	SetOperator(ctx context.Context, userID string, operator bool, a AuditEntry) error
	DeleteUser(ctx context.Context, userID string, a AuditEntry) error
	DeleteWorkspace(ctx context.Context, ws string, zones []ZoneChange, a AuditEntry) error
	DeletePlan(ctx context.Context, name string, a AuditEntry) error
	CountZones(ctx context.Context, ws string) (int, error)
	WorkspaceMembers(ctx context.Context, ws string) ([]WorkspaceMember, error)
	PutWorkspaceMember(ctx context.Context, ws string, u User, role Role, limit int, a AuditEntry) error
	RecoverOperator(ctx context.Context, u User, t Token, a AuditEntry) error
}

// AuditSearchStore is an optional extension of Store for searching the audit log.
type AuditSearchStore interface {
	SearchAudit(ctx context.Context, ws string, f AuditFilter, p Page) ([]AuditEntry, error)
	ZoneEditors(ctx context.Context, ws string, name zone.Name, since time.Time) ([]string, error)
}

// AutoPublishStore is an optional extension of Store that an AutoPublisher needs.
type AutoPublishStore interface {
	AutoPublishOverrides(ctx context.Context) (map[string]string, error)
	SetAutoPublish(ctx context.Context, ws, mode string, a AuditEntry) error
	ClaimAutoPublish(ctx context.Context, generation uint64, now, until time.Time) (bool, error)
	WithholdZones(ctx context.Context, attempts []ZoneAttempt) error
}

// CertificateStore stores managed certificates. A Store supports them by having the optional method
// Certificates() CertificateStore. This interface uses internal types, and only package store
// implements it.
type CertificateStore interface {
	certstate.Store
	managed.Reader
	ReportChallenges(ctx context.Context, nodeID string, sequences []uint64) error
	RequestRenewal(ctx context.Context, k certstate.Key, a AuditEntry) error
}

// EvidenceStore is an optional extension of Store through which control planes share evidence. Its
// ProposeRollout must store NewRollout.Observation. Unknown IDs return ErrNotFound.
type EvidenceStore interface {
	AddPreview(ctx context.Context, o Observation, signed string) error
	SignedPreview(ctx context.Context, id string) (string, error)
	DeletePreview(ctx context.Context, id string) error
	Observation(ctx context.Context, id string) (Observation, error)
	OpenObservations(ctx context.Context) ([]Observation, error)
	ObservedEvidence(ctx context.Context, id string) (RolloutEvidence, map[string]EvidenceReport, error)
	UpdateObservation(ctx context.Context, id string, change func(*Observation, *RolloutEvidence)) error
	PutEvidenceReport(ctx context.Context, id, nodeID string, r EvidenceReport) error
}

// HistoryStore is an optional extension of Store for publishing and undoing single zones. A store
// that implements it also saves the ZoneRecord of each Publication and NewRollout.
type HistoryStore interface {
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
	ZonesNamed(ctx context.Context, name zone.Name) (map[zone.ID]string, error)
	ZoneVersions(ctx context.Context, ids []zone.ID, p Page) ([]ZoneVersion, error)
	LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (ZoneVersion, error)
	ZoneSource(ctx context.Context, id zone.ID, served string, version uint64) (string, error)
	ZoneAttempts(ctx context.Context, ids []zone.ID) ([]ZoneAttempt, error)
	Endorsements(ctx context.Context) ([]string, error)
	AddEndorsement(ctx context.Context, signed string) error
}

// NodeTokenStore is an optional extension of Store. It lets a node authenticate during a database
// outage, even if it has not contacted this process before.
type NodeTokenStore interface {
	NodeTokens(ctx context.Context) (map[[32]byte]Principal, error)
}

// PurgeStore stores the purge log. Sequence numbers are assigned in commit order without gaps, so a
// reader never misses a purge below the highest number it has read.
type PurgeStore interface {
	AddPurge(ctx context.Context, n NewPurge) (uint64, error)
	PurgesAfter(ctx context.Context, after seal.PurgeMark, most, bytes int) (PurgeBatch, error)
	Purge(ctx context.Context, ws string, of zone.Name, purge string) (PurgeRow, error)
	ListPurges(ctx context.Context, ws string, of zone.Name, p Page) ([]PurgeRow, error)
	PurgeIDs(ctx context.Context, numbers []uint64) (map[uint64]string, error)
}

// RetentionStore is an optional extension of Store that Retention needs.
type RetentionStore interface {
	Prune(ctx context.Context, p Pruning) (PruneResult, error)
}

// SessionStore is an optional extension of Store for console sessions. Unknown hashes return
// ErrNotFound.
type SessionStore interface {
	CreateSession(ctx context.Context, s Session, a AuditEntry) error
	SessionOwner(ctx context.Context, hash [32]byte, link bool, now time.Time) (Token, Principal, error)
	DeleteSession(ctx context.Context, hash [32]byte, a ...AuditEntry) error
	SetSessionWorkspace(ctx context.Context, hash [32]byte, ws string) error
	UserWorkspaces(ctx context.Context, userID string) ([]SessionWorkspace, error)
	SyncIdentity(ctx context.Context, issuer, subject string, u User, g Grants, a AuditEntry) (User, error)
}

// StageStore is an optional extension of Store for staged trials and node labels. Its
// ProposeRollout must store NewRollout.Stages.
type StageStore interface {
	RolloutStages(ctx context.Context, id barrier.RolloutID) (barrier.Stages, error)
	StartedStages(ctx context.Context, id barrier.RolloutID) (int, error)
	StartStage(ctx context.Context, r barrier.Ref, t barrier.Token, stage int, a AuditEntry) error
	NodeLabels(ctx context.Context) (map[string]map[string]string, error)
	ChangeNodeLabels(ctx context.Context, nodeID string, changes map[string]string, a AuditEntry) error
}

// SyncStore is an optional extension of Store that a Syncer needs.
type SyncStore interface {
	ReadZone(ctx context.Context, ws string, id zone.ID) (ZoneContent, error)
	ChangeZones(ctx context.Context, ws string, changes []ZoneChange) error
}

// TrafficStore is an optional extension of Store for traffic summaries. Minutes are in Unix time.
type TrafficStore interface {
	PutTraffic(ctx context.Context, writer string, minute, oldest int64, zones map[string]TrafficSummary) error
	ZoneTraffic(ctx context.Context, id zone.ID) (map[int64]TrafficSummary, error)
	Reactivations(ctx context.Context, since time.Time, limit int) ([]Reactivation, error)
}
