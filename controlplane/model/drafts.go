package model

import "github.com/guardyn-edge/guardyn/zone"

// DraftEdit records that someone has edited an item of a saved zone.
type DraftEdit struct {
	Item    string // from change.KeyOf, or ItemZone or ItemAll
	Editor  string // as in the audit log
	Holders Holders
	By      Credential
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
	// Contributors holds the credentials behind the edits that were never published, oldest first.
	Contributors []Contributor `json:"contributors,omitempty"`
	// Revision is that of the zone's last edit before the draft was read.
	Revision int64 `json:"revision,omitzero"`
	// Unattributed describes the edits that have no known editor, where review is required.
	Unattributed string `json:"unattributed,omitempty"`
	// Shared holds the editors of each item that several people have edited, where review is required.
	Shared map[string][]string `json:"-"`
	// SafeDiscard is set with Shared. It is refused.SafeDiscard for this zone.
	SafeDiscard func(items []string) []string `json:"-"`
	// LeftOut holds the items whose saved edits the plan does not publish.
	LeftOut []string `json:"left_out,omitempty"`
	// Requests holds the IDs of the review requests that the plan fulfils.
	Requests []string `json:"requests,omitempty"`
	// Publisher is set once the plan is in a version.
	Publisher string `json:"publisher,omitempty"`
}

// A Contributor has edits in a Draft.
type Contributor struct {
	Credential
	Revision int64 `json:"revision"` // of the zone after its last edit
}

// PlanReview is a request to publish saved edits that is open, or whose rejection is in force.
type PlanReview struct {
	ID                string
	Rejected          bool
	DecidedBy, Reason string
	Revision          int64 // that of the zone's last edit at the time
	RequestContent
}

// RequestContent identifies the edits of a PlanReview. It is stored as JSON.
type RequestContent struct {
	// Whole marks a rejection stored before schema 46, which covers every edit up to its revision.
	Whole bool            `json:"whole,omitzero"`
	Edits []RequestedEdit `json:"edits,omitempty"`
	// These fields describe the plan of the edits when they were requested.
	PlanHash    string   `json:"plan_hash,omitempty"`
	Disruptions []string `json:"disruptions,omitempty"`
}

// IsEmpty reports whether c holds no edits.
func (c RequestContent) IsEmpty() bool { return !c.Whole && len(c.Edits) == 0 }

// RequestedEdit identifies a change.Edit by its item, and by digests of its values.
type RequestedEdit struct {
	Kind   string      `json:"kind,omitempty"`
	Name   string      `json:"name,omitempty"`
	Type   zone.RRType `json:"type,omitzero"`
	Before string      `json:"before,omitempty"`
	After  string      `json:"after,omitempty"`
	// Needed marks a colleague's edit that the others depend on. A rejection does not concern it.
	Needed bool `json:"needed,omitzero"`
	// Fingerprints identifies the fields and members of a rejected edit.
	Fingerprints []byte `json:"fingerprints,omitempty"`
}

// Codes of a plan's warnings about what review keeps out of it.
const (
	CodeEditRejected = "edit_rejected"
	CodeZoneLeftOut  = "zone_left_out"
)

// Credits is what a publication records about its people.
type Credits struct {
	// Drafts has an entry for each apply of a zone.
	Drafts map[zone.ID][]Draft
	// Checked holds the IDs of the rejections that admission saw for each zone under review. If one of
	// those zones has another, the publication fails with ErrConflict.
	Checked map[zone.ID][]string
	// Audit holds the entries for the logs of workspaces. Those of a rollout wait for its outcome.
	Audit []AuditEntry
}

// Audit log actions for a workspace's view of publications.
const (
	ActionZonePublish  = "zone.publish"
	ActionZoneRollback = "zone.rollback"
)
