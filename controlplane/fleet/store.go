package fleet

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/managed"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store holds nodes, purges and traffic. Purges are numbered in commit order without gaps, so a
// reader never misses one below the highest number it has read. Minutes are in Unix time.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	Platform(ctx context.Context) (model.Platform, error)
	RecordAhead(ctx context.Context, n model.AheadNode, a model.AuditEntry) (recorded bool, err error)
	History(ctx context.Context, p model.Page) ([]model.SnapshotRow, error)

	// CreateNode adds the node to the cohort if n.Cohort is set, and DeleteNode removes it. During a
	// trial, they leave the roster as it is.
	CreateNode(ctx context.Context, n model.Node, t model.Token, a model.AuditEntry) error
	ListNodes(ctx context.Context) ([]model.Node, error)                 // sorted by name
	DeleteNode(ctx context.Context, id string, a model.AuditEntry) error // also deletes its tokens
	// RecordNodes stores a batch of node reports in one transaction. It ignores reports from
	// deleted nodes.
	RecordNodes(ctx context.Context, seen []model.NodeReport, a []model.AuditEntry) error

	// SetCohort adds a node to the cohort or removes it. It writes the audit entry only if
	// membership changed. It returns ErrNotFound for an unknown node, and barrier.ErrInvalid if the
	// cohort is full.
	SetCohort(ctx context.Context, nodeID string, member bool, a model.AuditEntry) (changed bool, err error)

	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
	// LastZoneVersion returns the newest version that changed any of the zones, searching version
	// and its ancestors. It returns ErrNotFound if there is none.
	LastZoneVersion(ctx context.Context, ids []zone.ID, version uint64) (model.ZoneVersion, error)

	// AddPurge stores n.Row and its audit entry, prunes the log, and returns the new sequence
	// number. If a rate limit is exceeded, it changes nothing and returns a *PurgeRateError. The
	// caller must check that the workspace may purge the zone.
	AddPurge(ctx context.Context, n model.NewPurge) (uint64, error)
	// PurgesAfter returns the purges that follow a position, from one consistent read. The most
	// argument limits their number. It also stops once the total size of their values reaches
	// bytes.
	PurgesAfter(ctx context.Context, after seal.PurgeMark, most, bytes int) (model.PurgeBatch, error)
	// Purge returns a purge by ID, or ErrNotFound if the workspace and zone have no such purge.
	Purge(ctx context.Context, ws string, of zone.Name, purge string) (model.PurgeRow, error)
	// PurgeIDs maps sequence numbers to purge IDs, omitting numbers that are not in the log.
	PurgeIDs(ctx context.Context, numbers []uint64) (map[uint64]string, error)

	// NodeLabels returns the labels of all nodes by node ID.
	NodeLabels(ctx context.Context) (map[string]map[string]string, error)
	// ChangeNodeLabels sets labels and removes those with an empty value. It can return ErrNotFound
	// or ErrTooManyLabels.
	ChangeNodeLabels(ctx context.Context, nodeID string, changes map[string]string, a model.AuditEntry) error

	// PutTraffic replaces a writer's summaries for a minute, by zone ID. It also deletes the minutes
	// before oldest.
	PutTraffic(ctx context.Context, writer string, minute, oldest int64, zones map[string]TrafficSummary) error
	// ZoneTraffic returns a zone's sums over all writers, by minute.
	ZoneTraffic(ctx context.Context, id zone.ID) (map[int64]TrafficSummary, error)
	// Reactivations lists up to limit returns to an existing version since a time, newest first.
	Reactivations(ctx context.Context, since time.Time, limit int) ([]Reactivation, error)
}

// CertificateStore holds managed certificates.
type CertificateStore interface {
	managed.Reader
	// Hosts returns the hosts of a workspace, or all hosts if workspace is empty.
	Hosts(ctx context.Context, workspace string) ([]certstate.Host, error)
	// ReportChallenges records the challenges that a node serves.
	ReportChallenges(ctx context.Context, nodeID string, sequences []uint64) error
	// RequestRenewal sets the host's Requested field, if the host is stored.
	RequestRenewal(ctx context.Context, k certstate.Key, a model.AuditEntry) error
}

// PurgeIndex lists purges.
type PurgeIndex interface {
	// PurgePage lists a workspace's purges of a zone, newest first.
	PurgePage(ctx context.Context, ws string, of zone.Name, p model.Page) (model.Listing[model.PurgeRow], error)
}
