package edits

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
)

// Begin is Revert for an administrator's request. The result must be valid, and may lift only the
// protections that the edits added. published is the zone as the snapshot has it.
func (e *Zone) Begin(published *zone.Zone, in *snapshot.Snapshot) (Reverted, error) {
	return e.revertChecked(published, in, e.liftedBeyond)
}

// Follow is Revert for a version that arrives after last. The result is unreviewed, so it must be
// valid, and may open only what last or the new version opens.
func (e *Zone) Follow(last Reverted, published *zone.Zone, in *snapshot.Snapshot) (Reverted, error) {
	return e.revertChecked(published, in, func(next Reverted) exposure.Findings { return e.openedByStep(last, next) })
}

func (e *Zone) revertChecked(published *zone.Zone, in *snapshot.Snapshot, opened func(Reverted) exposure.Findings) (Reverted, error) {
	r, err := e.Revert(published)
	if err != nil || r.Held == published {
		return r, err
	}
	if findings := opened(r); len(findings) > 0 {
		return Reverted{}, fmt.Errorf("together with later edits, %s", findings)
	}
	if r.Held == e.before {
		return r, nil // the control plane has validated it
	}
	if err := e.validate(r, in); err != nil {
		return Reverted{}, err
	}
	return r, e.validateMail(r)
}

// liftedBeyond returns the protections that r lifts although the edits did not add them. For example,
// the edits add a second user, and a later version removes the first. Without both, no password is left.
func (e *Zone) liftedBeyond(r Reverted) exposure.Findings {
	lifted := beyond(exposure.Opened(r.Published, r.Held), exposure.Opened(e.after, e.before))
	if len(lifted) > 0 {
		// A rule among the edits also covers the sites that were added after it.
		lifted = beyond(lifted, exposure.Opened(withRulesOf(e.after, r.Published), withRulesOf(e.before, r.Published)))
	}
	return append(lifted, exposure.Returned(e.before, r.Published, r.Held)...)
}

// beyond returns the findings that are not accepted. To accept a weaker protection, such as a password
// with another user, is not to accept its removal.
func beyond(found, accepted exposure.Findings) exposure.Findings {
	isGone := exposure.Finding.IsGone
	isWeaker := func(f exposure.Finding) bool { return !isGone(f) }
	return slices.Concat(found.Where(isGone).Except(accepted.Where(isGone)), found.Where(isWeaker).Except(accepted))
}

func withRulesOf(rules, sites *zone.Zone) *zone.Zone {
	z := *sites
	z.Rulesets = rules.Rulesets
	z.Lists = rules.Lists
	z.Settings = rules.Settings
	return &z
}

// openedByStep returns the protections that the step from last to next may lift without consent.
func (e *Zone) openedByStep(last, next Reverted) exposure.Findings {
	byHold := exposure.Opened(last.Published, last.Held)
	byVersion := exposure.Opened(last.Published, next.Published)
	ofLaterBackends := exposure.Returned(last.Held, e.before, next.Held)
	return slices.Concat(
		// A new site relies on a held-back block.
		exposure.Uncovered(next.Published, last.Held, next.Held),
		// The version drops a protection that a held-back one has replaced.
		exposure.Replaced(last.Held, next.Published, next.Held),
		// The node would lose a protection that the version keeps.
		beyond(exposure.Opened(last.Held, next.Held), byVersion),
		// A new protection does not work without the edits.
		beyond(exposure.Opened(next.Published, next.Held), byHold),
		// The version drops the password of an origin that only this node still serves.
		exposure.Returned(e.before, next.Published, next.Held),
		// It does that for a later backend, which the edits hide on other nodes.
		exposure.Returned(last.Held, next.Published, next.Held).Overlapping(ofLaterBackends, next.Held),
	).WithoutRateLimits()
}
