package controlplane

import (
	"context"
	"fmt"
	"reflect"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/alert"
	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/authority"
	"github.com/guardyn-edge/guardyn/controlplane/autopublish"
	"github.com/guardyn-edge/guardyn/controlplane/build"
	"github.com/guardyn-edge/guardyn/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/controlplane/edit"
	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/history"
	"github.com/guardyn-edge/guardyn/controlplane/idempotency"
	"github.com/guardyn-edge/guardyn/controlplane/joining"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/controlplane/refused"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/controlplane/status"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
	"github.com/guardyn-edge/guardyn/controlplane/undo"
	"github.com/guardyn-edge/guardyn/protocol/archive"
)

// Tables holds the stores of one database. Every field is required, and store.DB.Tables sets them all.
type Tables struct {
	Core  CoreStore
	Index Index

	People      access.People
	Logins      access.LoginStore
	Admins      access.AdminStore
	RequestKeys idempotency.Store

	Names       edit.NameStore
	NameServers edit.NameServerStore
	Consents    ownership.ConsentStore
	Finder      build.ZoneFinder
	Drafts      DraftStore
	Refused     refused.Store
	Approvals   approval.Store
	Edited      EditedZones

	Queue       QueueStore
	Folds       FoldStore
	Rollouts    rollout.FlagStore
	Timeline    timeline.Store
	Acceptances timeline.AcceptanceStore
	Activations status.ActivationReader
	Versions    history.VersionIndex
	Retention   history.RetentionStore

	Archive  archive.Store
	Restores live.RestoreStore
	Lost     live.LostStore

	Members        fleet.MemberStore
	Unknown        fleet.UnknownStore
	JoinTokens     joining.Store
	Certificates   fleet.CertificateStore
	OriginGrants   fleet.GrantStore
	Problems       fleet.ProblemStore
	Events         fleet.EventStore
	Counts         fleet.CountHistory
	TrafficHistory fleet.TrafficHistoryStore
	Signs          status.SignStore

	DNS         DNSStore
	Delegations delegation.Store

	Alerts alert.Store
	Outbox alert.Outbox
	Disk   Disk

	// The host runs these itself.
	ZoneOwners ownership.OwnerStore
	Migrations Migrations
}

// check returns an error that names the first missing store.
func (t Tables) check() error {
	for field, value := range reflect.ValueOf(t).Fields() {
		if value.IsNil() {
			return fmt.Errorf("control: Tables.%s is required", field.Name)
		}
	}
	return nil
}

// CoreStore holds accounts, saved zones, versions and nodes. *store.DB implements it.
type CoreStore interface {
	access.Store
	live.Store
	edit.Store
	fleet.Store
	rollout.Store
	build.Store
	history.Store
	publish.Store
	status.Store
	autopublish.Store
	undo.Store
	ChangeStore
}

// Index reads pages by sort key, and single rows without their collection.
type Index interface {
	access.Index
	edit.Index
	fleet.PurgeIndex
}

// QueueStore stores the changes of the queue.
type QueueStore interface {
	publish.QueueStore
	authority.ChangeStore
	build.UpdateReader
	status.QueueReader
	undo.QueueReader
}

// DNSStore holds the DNS states of zones, and their dynamic updates.
type DNSStore interface {
	authority.Store
	authority.UpdateStore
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
