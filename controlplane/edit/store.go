package edit

import (
	"context"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store holds the saved zones. Each write is one transaction that includes its audit entry, and is
// durable when the method returns nil. A zone in another workspace than ws is ErrNotFound.
//
// A method without a comment is described in the first package that uses it.
type Store interface {
	// CreateZone inserts a zone. It returns ErrExists if the workspace has a zone with that name,
	// and a *ZoneClashError if it conflicts with a zone in another workspace. The check must be
	// safe against concurrent zone creation and deletion.
	CreateZone(ctx context.Context, ws string, z model.ZoneRow, a model.AuditEntry) error
	DeleteZone(ctx context.Context, ws string, id zone.ID, a model.AuditEntry) error
	ZoneByName(ctx context.Context, ws string, name zone.Name) (model.ZoneRow, error)
	ZoneByID(ctx context.Context, ws string, id zone.ID) (model.ZoneRow, error)
	ListZones(ctx context.Context, ws string, p model.Page) ([]model.ZoneRow, error)
	// ReadRecords returns a zone's records and revision from one consistent read.
	ReadRecords(ctx context.Context, ws string, id zone.ID) ([]model.RecordRow, int64, error)
	// ChangeRecords atomically deletes, updates and inserts records, in that order. It returns
	// ErrConflict if ifRevision is neither 0 nor the zone's revision. It returns ErrExists for a
	// duplicate name, type and content, and ErrNotFound for a record ID that is not in the zone.
	ChangeRecords(ctx context.Context, ws string, id zone.ID, ch model.RecordChange, ifRevision int64, a model.AuditEntry) error
	// Object returns an object, or ErrNotFound. ListObjects lists objects by name.
	Object(ctx context.Context, ws string, id zone.ID, kind model.ObjectKind, name string) (model.ObjectRow, error)
	ListObjects(ctx context.Context, ws string, id zone.ID, kind model.ObjectKind, f model.ObjectFilter) ([]model.ObjectRow, error)
	// PutObject inserts or replaces an object and returns its new revision. If ifRevision is
	// Absent, an existing object causes ErrExists. Any other value except Any must match the
	// object's revision, or the result is ErrConflict.
	PutObject(ctx context.Context, ws string, id zone.ID, o model.ObjectRow, ifRevision int64, a model.AuditEntry) (int64, error)
	DeleteObject(ctx context.Context, ws string, id zone.ID, kind model.ObjectKind, name string, ifRevision int64, a model.AuditEntry) error

	ZonesNamed(ctx context.Context, name zone.Name) (map[zone.ID]string, error)

	// ReadZone returns a zone's content from one consistent read, or ErrNotFound if the zone is not
	// in workspace ws.
	ReadZone(ctx context.Context, ws string, id zone.ID) (model.ZoneContent, error)
	// SyncBase returns the entries of a zone's change.SyncBase. Each write of an object maintains them.
	SyncBase(ctx context.Context, id zone.ID) ([]model.ObjectRow, error)
	// ChangeZones saves the changes in order, with their audit entries, in one transaction. It
	// returns a *ZoneChangedError if a new zone already exists in ws, or if any other zone is not in
	// ws at the given revision. It returns a *ZoneClashError as CreateZone does.
	ChangeZones(ctx context.Context, ws string, changes []model.ZoneChange) error
}

// Selector selects one record by ID or, if that is empty, the records of one name and type.
type Selector struct {
	ID   string
	Name zone.Name
	Type zone.RRType
}

// Index reads some of a zone's records.
type Index interface {
	// RecordPage lists records by name, type and content.
	RecordPage(ctx context.Context, ws string, id zone.ID, f model.RecordFilter, p model.Page) (model.Listing[model.RecordRow], error)
	// FindRecords is like Store.ReadRecords for the selected records.
	FindRecords(ctx context.Context, ws string, id zone.ID, s Selector) ([]model.RecordRow, int64, error)
	// FormerIDs returns, for each record, the ID that last had its name, type and content before a
	// recent edit, or "". It may return nil if it knows none.
	FormerIDs(ctx context.Context, id zone.ID, records []model.RecordRow) ([]string, error)
	// Writers returns the writers of the sets with names from first to last, or of all if those are zero.
	Writers(ctx context.Context, id zone.ID, first, last zone.Name) (Writers, error)
}
