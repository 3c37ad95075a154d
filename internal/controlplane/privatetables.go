package controlplane

import (
	"context"

	"github.com/guardyn-edge/guardyn/internal/controlplane/access"
	"github.com/guardyn-edge/guardyn/internal/controlplane/alert"
	"github.com/guardyn-edge/guardyn/internal/controlplane/approval"
	"github.com/guardyn-edge/guardyn/internal/controlplane/authority"
	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/internal/controlplane/edit"
	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/history"
	"github.com/guardyn-edge/guardyn/internal/controlplane/joining"
	"github.com/guardyn-edge/guardyn/internal/controlplane/live"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/controlplane/refused"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/controlplane/status"
	"github.com/guardyn-edge/guardyn/internal/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/internal/controlplane/undo"
)

// PrivateTables holds the stores that are not public API. Other modules cannot call WithPrivate
// or PrivateOf, so these interfaces can change. Each is nil with a custom store.
type PrivateTables struct {
	Restores   live.RestoreStore
	Lost       live.LostStore
	Unknown    fleet.UnknownStore
	Disk       Disk
	Migrations Migrations
	JoinTokens joining.Store
	ChangeIDs  publish.IDStore
	Members    fleet.MemberStore
	Rollouts   rollout.FlagStore
	BakeHarm   rollout.HarmActionStore
	Edits      undo.EditLog
	Refused    refused.Store
	Edited     EditedZones
	Signs      status.SignStore
	Alerts     alert.Store
	Outbox     alert.Outbox
	Counts     fleet.CountHistory // needed with Tables.Events

	Acceptances timeline.AcceptanceStore
	Delegations delegation.Index
	Merges      authority.MergeStore
	Folds       FoldStore
	Logins      access.LoginStore
	Drafts      DraftStore
	Approvals   approval.Store // needs Drafts
}

// FoldStore keeps dynamic updates out of the way of those who read zones and their history.
type FoldStore interface {
	alert.ActivationReader
	build.FoldReader
	edit.UpdatedReader
	history.RunReader
	timeline.RunStore
}

// DraftStore records who has edited the saved zones.
type DraftStore interface {
	build.DraftStore
	timeline.EditorStore
}

// EditedZones is the list from which a store learns which of its cached zones are outdated.
type EditedZones interface {
	// Trim empties the list if a read has found it too long. Otherwise it does not access the database.
	Trim(ctx context.Context) error
}

// Migrations converts the data of a database whose schema is current.
type Migrations interface {
	// Resume finishes a migration that was interrupted after its last schema change, if there is one.
	Resume(ctx context.Context) error
}

// WithPrivate returns t with the given stores.
func WithPrivate(t Tables, s PrivateTables) Tables {
	t.private = s
	return t
}

// PrivateOf returns the stores that WithPrivate has set.
func PrivateOf(t Tables) PrivateTables { return t.private }
