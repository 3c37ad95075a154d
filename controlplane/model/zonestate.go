package model

import "github.com/guardyn-edge/guardyn/zone"

// Values of ZoneState.State.
const (
	ZoneLive       = "live"        // the saved rows are published
	ZonePending    = "pending"     // valid edits await an apply
	ZoneHeld       = "held"        // the saved rows are invalid
	ZoneRejected   = "rejected"    // nodes or replay refused the zone
	ZoneRolledBack = "rolled_back" // a pending edit was rolled back or reverted
)

// ZoneState says whether a zone's saved rows are being served, and if not, why.
type ZoneState struct {
	ID                 zone.ID
	Name               zone.Name
	State              string
	Deleted            bool // the zone is still live, but has no saved rows
	Problems, Warnings []Problem
}
