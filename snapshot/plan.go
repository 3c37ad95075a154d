package snapshot

import "github.com/guardyn-edge/guardyn/snapshot/plan"

// These types are defined and documented in package [plan].
type (
	Plan       = plan.Plan
	KeyChange  = plan.KeyChange
	ZoneChange = plan.ZoneChange
	Line       = plan.Line
	HeldZone   = plan.HeldZone
	Problem    = plan.Problem
)

// The values of ZoneChange.Action.
const (
	ActionAdd    = plan.ActionAdd
	ActionChange = plan.ActionChange
	ActionRemove = plan.ActionRemove
)
