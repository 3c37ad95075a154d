package authority

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// Store holds the DNS states, and what nodes report about them.
type Store interface {
	// Get returns ErrNotFound if the name has no state.
	Get(ctx context.Context, name zone.Name) (zonedns.Row, error)
	// Update calls f with the locked row and the database's time, and stores the result. A missing
	// row has only its name. If f asks for it, Update also writes the managed record and sets
	// Sequence, and Progress.Sequence if that is 0. It may call f again after a conflict.
	Update(ctx context.Context, name zone.Name, f func(r *zonedns.Row, now time.Time) (publish bool, err error), a ...model.AuditEntry) (zonedns.Row, error)
	// After lists the rows with a greater sequence number, in that order.
	After(ctx context.Context, sequence uint64) ([]zonedns.Row, error)
	// OfWorkspace lists the rows of a workspace, or of all if it is empty, by name.
	OfWorkspace(ctx context.Context, workspace string) ([]zonedns.Row, error)
	// Due lists up to limit rows that are due, the most overdue first.
	Due(ctx context.Context, now time.Time, limit int) ([]zonedns.Row, error)
	// Checksum returns the sum of the rows' checksums, and the highest sequence number among them.
	Checksum(ctx context.Context) (sum, sequence uint64, err error)

	// Fleet returns nil if SetFleet was never called.
	Fleet(ctx context.Context) (*zonedns.Fleet, error)
	SetFleet(ctx context.Context, f *zonedns.Fleet) error

	SaveHolding(ctx context.Context, nodeID string, h Holding) error
	// Holdings returns the latest report of each node that has sent one, by node ID.
	Holdings(ctx context.Context) (map[string]Holding, error)
}

// UpdateStore holds what dynamic updates store beside the states.
type UpdateStore interface {
	// Accept is like Store.Update, and stores in with the row. It returns ErrConflict if the zone has had
	// another change or a MAC already has a receipt, and a *change.LimitError if the queue is full.
	Accept(ctx context.Context, name zone.Name, in Intake, f func(r *zonedns.Row, now time.Time) (publish bool, err error)) (zonedns.Row, error)
	// Receipts returns the receipts that a zone has for any of the MACs, by MAC.
	Receipts(ctx context.Context, id zone.ID, macs []string) (map[string]Receipt, error)
	// Outcomes returns those of a zone's changes that have ended, by ID. One that is not stored is nil.
	Outcomes(ctx context.Context, id zone.ID, changes []string) (map[string]*change.Change, error)

	// IDsSince returns the IDs of at least the changes that ChangeStore.Since does, in no order.
	IDsSince(ctx context.Context, id zone.ID, version uint64) ([]string, error)
	// Merge is like Accept, and also stores the end of the replaced changes. It returns
	// ErrConflict if one of them has left the queue. The limits of the queue do not apply.
	Merge(ctx context.Context, name zone.Name, in Intake, replaced []*change.Change, f func(*zonedns.Row, time.Time) (publish bool, err error)) (zonedns.Row, error)
}

// Intake is what dynamic updates store beside the state of their zone.
type Intake struct {
	Zone zone.ID
	// After is the ID of the zone's last change when the updates were evaluated.
	After    string
	Changes  []*change.Change
	Receipts []Receipt
	Audit    []model.AuditEntry
	Restated []RestatedSet
}

// A RestatedSet is a published record set that an update has repeated. That makes its key the set's
// writer again, if a restore has lost that fact.
type RestatedSet struct {
	Key     zone.Name
	Records []zone.Record
}

// Receipt is the result of a signed update, which its copies get too.
type Receipt struct {
	MAC   string // in hex
	Rcode int
	// Change is set if the response waits for that change.
	Change  string
	Expires time.Time
	// Replaces is set if the same request has stored a receipt before.
	Replaces bool
}

// Holding is a node's latest report.
type Holding struct {
	zonedns.Holding
	At time.Time
}

// Directory finds nodes and the owners of zones.
type Directory interface {
	ListNodes(ctx context.Context) ([]model.Node, error)
	ZoneOwners(ctx context.Context, ids []zone.ID) (map[zone.ID]string, error)
}
