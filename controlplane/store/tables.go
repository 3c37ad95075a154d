package store

import (
	"time"

	"github.com/guardyn-edge/guardyn/controlplane"
)

// Tables returns the stores of this database, as the control plane uses them.
func (db *DB) Tables() controlplane.Tables {
	return controlplane.Tables{
		Core:  db,
		Index: index{db},

		People:      people{db},
		Logins:      logins{db},
		Admins:      adminPublish{db},
		RequestKeys: requestKeys{db},

		Names:       nameStore{db},
		NameServers: nameServers{db},
		Consents:    consents{db},
		Finder:      zoneFinder{db},
		Drafts:      drafts{db},
		Refused:     refusedEdits{db},
		Approvals:   approvals{db},
		Edited:      editedZones{db},

		Queue:       queue{db},
		Folds:       folds{db},
		Rollouts:    rolloutFlags{db},
		Timeline:    timelineStore{db},
		Acceptances: acceptances{db},
		Activations: activations{db},
		Versions:    versionZones{db},
		Retention:   retention{db},

		Archive:  archiveStore{db},
		Restores: restores{db: db, opened: time.Now()},
		Lost:     lostVersions{db},

		Members:        memberships{db},
		Unknown:        unknownNodes{db},
		JoinTokens:     joinTokens{db},
		Certificates:   certificateStore{db},
		OriginGrants:   originGrants{db},
		Problems:       problemStore{db},
		Events:         eventStore{db},
		Counts:         countHistory{db},
		TrafficHistory: trafficHistory{db},
		Signs:          healthSigns{db},

		DNS:         zoneDNS{db},
		Delegations: delegations{db},

		Alerts: alertLedger{db},
		Outbox: webhookQueue{db},
		Disk:   disk{db},

		ZoneOwners: ownerRecords{db: db},
		Migrations: dataMigrations{db},
	}
}
