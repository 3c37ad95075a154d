// Package approval lets a workspace require a second person. It holds the setting and the requests for a
// review. Package publish enforces the setting for changes, and Gate for what takes effect without one.
package approval

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/history"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Limits of requests.
const (
	// MaxRequests is how many of its newest requests a workspace keeps.
	MaxRequests = 1000
	// actionLifetime is how long a request waits, unless it is for a plan.
	actionLifetime = 24 * time.Hour
)

// Kind is the action that a request is for.
type Kind string

// The kinds of requests.
const (
	KindPlan      Kind = "plan" // publishing the saved edits of a zone
	KindUndo      Kind = "undo"
	KindUpdateKey Kind = "update_key"
	KindDNSSEC    Kind = "dnssec" // also raising the serial
	KindStop      Kind = "stop_review"
)

// State is the position of a request in its life cycle.
type State string

// The states of a request.
const (
	Open     State = "open"
	Approved State = "approved" // it can be carried out once
	Done     State = "done"
	Rejected State = "rejected"
	Void     State = "void" // the zone was edited again, or the request has expired
)

// Action is something that needs a second person.
type Action struct {
	Workspace string
	Kind      Kind
	// Subject identifies the exact action. For a plan, it is the plan hash.
	Subject  string
	Zone     zone.ID
	ZoneName string
	Summary  string
}

// Request asks a second person to agree to an action.
type Request struct {
	ID string
	Action
	Revision  int64 // of a plan's draft
	Message   string
	By        string
	Holders   model.Holders
	CreatedAt time.Time

	State             State
	DecidedBy, Reason string
}

// ExemptToken is a token whose own edits need no review.
type ExemptToken struct{ ID, Name, Email string }

// Store holds the setting and the requests. Each write is one transaction that includes its audit entries.
type Store interface {
	// Required returns ErrNotFound for an unknown workspace.
	Required(ctx context.Context, ws string) (bool, error)
	// SetRequired also voids the requests for turning it off. Turning it on deletes the recovery links of
	// the workspace's admins.
	SetRequired(ctx context.Context, ws string, on bool, a model.AuditEntry) error
	ExemptTokens(ctx context.Context, ws string) ([]ExemptToken, error)
	SetExempt(ctx context.Context, tokenID string, exempt bool, a model.AuditEntry) error

	// Add voids the zone's open request for another plan, and deletes the requests beyond MaxRequests.
	Add(ctx context.Context, r Request, a model.AuditEntry) error
	// Get and List return the open request for a plan as Void if the zone has been edited since.
	Get(ctx context.Context, id string) (Request, error)
	// List lists requests, newest first. An empty ws matches all workspaces.
	List(ctx context.Context, ws string, p model.Page) ([]Request, error)
	// Latest returns the newest request for an action, or ErrNotFound.
	Latest(ctx context.Context, a Action) (Request, error)
	// OpenApply returns the ID of an apply of the zone that is queued or on trial, or "".
	OpenApply(ctx context.Context, id zone.ID) (string, error)
	// Decide stores the state, DecidedBy and Reason of r. It returns ErrConflict unless the state was from.
	Decide(ctx context.Context, r Request, from State, a ...model.AuditEntry) error
}

// Services holds the parts of this package.
type Services struct {
	Gate     *Gate
	Policy   *Policy
	Requests *Requests
}

// New connects the parts of this package. It does not access the store.
func New(store Store, clock *model.Clock, a access.Services, builder *build.Builder, zones *history.ZoneHistory) *Services {
	gate := &Gate{store: store, clock: clock, audit: a.Audit}
	policy := &Policy{store: store, gate: gate, audit: a.Audit, auth: a.Auth, workspaces: a.Workspaces, tokens: a.Tokens}
	return &Services{
		Gate: gate, Policy: policy,
		Requests: &Requests{store: store, gate: gate, policy: policy, audit: a.Audit, resolver: a.Resolver, builder: builder, zones: zones},
	}
}
