package ownership

import (
	"context"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// This file decides which zones may be served below a zone of another workspace. NS records
// are not enough, because a delegation to a third party says nothing about other tenants.

// MaxPerZone limits the consents of one parent zone.
const MaxPerZone = 10_000

// Errors of a Store.
var (
	// ErrNoParent does not reveal whether another workspace has a parent zone.
	ErrNoParent  = errors.New("only the workspace of the nearest verified parent zone, or an operator, can change its consent")
	ErrRecipient = errors.New("the receiving workspace does not exist, or owns the parent zone; check its name")
	ErrGranted   = errors.New("another workspace has consent for this name; withdraw it first")
	ErrLimit     = errors.New("the parent zone has too many consents; withdraw some, or give one for a shorter name")
	ErrNothing   = errors.New("there is no consent or zone of another workspace at or below this name")
)

// A Consent lets one workspace have zones at and below a name.
type Consent struct {
	Name          zone.Name
	Parent        zone.ID // a zone that is created again under the same name inherits nothing
	ParentName    zone.Name
	Workspace     string // the recipient's ID
	WorkspaceName string
	GrantedAt     time.Time
}

// A Caller is an editor or an operator. An operator acts for the parent zone of any workspace.
type Caller struct {
	Workspace   string
	Operator    bool
	Actor, From string // for the audit log
	At          time.Time
}

// A ConsentReader supplies what a build needs.
type ConsentReader interface {
	// Of returns the consents that the parent zones have given.
	Of(ctx context.Context, parents []zone.ID) ([]Consent, error)
	// Withdrawn returns the saved zones whose consent was withdrawn.
	Withdrawn(ctx context.Context) (map[zone.ID]bool, error)
}

// A ConsentStore holds consents. Each change is one audited transaction that excludes zone creations.
type ConsentStore interface {
	ConsentReader
	// Grant gives consent to the workspace with the name or ID recipient. That workspace's withdrawn
	// zones at and below name become publishable again, unless their names were taken since.
	Grant(ctx context.Context, by Caller, name zone.Name, recipient string) (Consent, error)
	// Withdraw deletes the consents at and below name. It marks the zones there that are not in the
	// parent's workspace as withdrawn, and returns their names. Their contents are preserved.
	Withdraw(ctx context.Context, by Caller, name zone.Name) ([]zone.Name, error)
	// List returns the consents that a workspace has given or received, sorted by name. An empty
	// workspace selects all.
	List(ctx context.Context, workspace string) ([]Consent, error)
}
