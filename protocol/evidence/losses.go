package evidence

import "slices"

// Values of ImpactEffect.Code for what a request does to the work of others.
const (
	CodeColleagueEdits = "colleague_edits" // an apply publishes edits that its author did not save
	CodeDraftLost      = "draft_lost"      // a colleague's saved edit is dropped
	CodeChangeFails    = "change_fails"    // a waiting change loses its edits
	CodeUnprotected    = "unprotected"     // the remaining saved edits lose a protection
	CodeMassRemoval    = "mass_removal"    // a file lacks much of its zone
)

// Values of ImpactEffect.Code for what a file or a grant takes away.
const (
	CodeRuleRemoved      = "rule_removed"      // a file lacks a protecting rule
	CodeRuleOverwritten  = "rule_overwritten"  // a file changes a colleague's protecting rule
	CodeOlderCertificate = "older_certificate" // an upload replaces a newer certificate
	CodeEndsManagement   = "ends_management"   // an upload ends automatic renewals
	CodeGrantCutsOff     = "grant_cuts_off"    // other workspaces lose an origin or a directory
)

// Loss returns an effect that needs consent whatever the traffic. name is the zone or one of its hosts.
// The ID covers the details, so consent to one loss accepts no other.
func Loss(code, zoneName, name, before, after string, details ...string) ImpactEffect {
	id := EffectID(slices.Concat([]string{KindRemoval, name, after}, details)...)
	return ImpactEffect{
		ID: id, Accept: id, Kind: KindRemoval, Code: code, Cause: CauseEdit, Harmful: true,
		Zone: zoneName, Name: name, Before: before, After: after,
	}
}
