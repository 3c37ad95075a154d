package store

import (
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane"
)

// Tables returns the stores that only the control plane's internal packages can use. A new table
// gets an unexported type and a field in controlplane.PrivateTables: methods on DB are public.
func (db *DB) Tables() controlplane.Tables {
	released := controlplane.Tables{
		Certificates: certificateStore{db}, Consents: consents{db}, Archive: archiveStore{db}, ZoneOwners: ownerRecords{db: db},
		Index: index{db}, RequestKeys: requestKeys{db}, Queue: queue{db}, Undo: queue{db}, Outcomes: queue{db}, Problems: problemStore{db},
		Events: eventStore{db}, People: people{db}, OriginGrants: originGrants{db}, DirectoryGrants: originGrants{db},
		Admins: adminPublish{db}, Versions: versionZones{db}, Names: nameStore{db}, DNS: zoneDNS{db}, Finder: zoneFinder{db},
		Timeline: timelineStore{db}, Activations: activations{db}, Webhook: webhookQueue{db},
		Delegations: delegations{db}, NameServers: nameServers{db}, Retention: retention{db}, Updates: zoneDNS{db}, Requests: eventStore{db},
		Persons: persons{db}, TrafficHistory: trafficHistory{db},
	}
	return controlplane.WithPrivate(released, controlplane.PrivateTables{
		Migrations: dataMigrations{db},
		JoinTokens: joinTokens{db},
		ChangeIDs:  queue{db},
		Members:    memberships{db},
		Rollouts:   rolloutFlags{db},
		BakeHarm:   bakeHarm{db},
		Restores:   restores{db: db, opened: time.Now()},
		Lost:       lostVersions{db},
		Unknown:    unknownNodes{db},
		Disk:       disk{db},
		Edits:      editLog{db},
		Refused:    refusedEdits{db},
		Edited:     editedZones{db},
		Signs:      healthSigns{db},
		Alerts:     alertLedger{db},
		Outbox:     webhookQueue{db},
		Counts:     countHistory{db},

		Acceptances: acceptances{db},
		Delegations: delegations{db},
		Merges:      zoneDNS{db},
		Folds:       folds{db},
		Logins:      logins{db},
		Drafts:      drafts{db},
		Approvals:   approvals{db},
	})
}

var _ = controlplane.Stores{
	Access: (*DB)(nil), Live: (*DB)(nil), Edit: (*DB)(nil), Fleet: (*DB)(nil), Publish: (*DB)(nil), Changes: (*DB)(nil),
}
