package model

import "github.com/guardyn-edge/guardyn/zone"

// DraftEdit records that someone has edited an item of a saved zone.
type DraftEdit struct {
	Item    string // from change.KeyOf, or ItemZone or ItemAll
	Editor  string // as in the audit log
	Holders Holders
	// Revision is that of the zone after the edit.
	Revision  int64
	Published bool
}

// Values of DraftEdit.Item that are not one item.
const (
	ItemZone = "zone" // the zone was created or deleted
	ItemAll  = "*"    // too many items to record
)

// Audit log actions that return saved items to their live values, and so leave them without editors.
const (
	ActionDiscard = "zone.discard" // all items
	ActionDrop    = "review.drop"  // some items
)

// Draft says who made the saved edits of a zone that a plan would publish.
type Draft struct {
	Editors []string  `json:"editors,omitempty"` // sorted
	Holders []Holders `json:"holders,omitempty"` // in the same order
	// Revision is that of the zone's last edit.
	Revision int64 `json:"revision,omitzero"`
}

// Credits is what a publication records about its people.
type Credits struct {
	Drafts map[zone.ID]Draft
	// Audit holds the entries for the logs of workspaces. Those of a rollout wait for its outcome.
	Audit []AuditEntry
}

// CreditsOf gives access to the credits of r. They are not a field, because package control aliases ZoneRecord.
func CreditsOf(r *ZoneRecord) *Credits { return &r.credits }

// Audit log actions for a workspace's view of publications.
const (
	ActionZonePublish  = "zone.publish"
	ActionZoneRollback = "zone.rollback"
)
