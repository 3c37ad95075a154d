package model

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// DisruptiveError reports that the plan can interrupt traffic and AcceptDisruption was not set.
type DisruptiveError struct{ Plan *snapshot.Plan }

func (e *DisruptiveError) Error() string { return "the plan can interrupt traffic" }

// PlanChangedError reports that the content to publish does not match the expected content hash.
// Plan is the current plan.
type PlanChangedError struct{ Plan *snapshot.Plan }

func (e *PlanChangedError) Error() string {
	return "the configuration changed since the plan was made"
}

// StaleError reports that another publication committed during the apply. It matches ErrConflict.
// Plan is recomputed against the new live snapshot, or is nil if the saved configuration no longer
// builds.
type StaleError struct{ Plan *snapshot.Plan }

func (e *StaleError) Error() string { return "another change was published concurrently" }

func (e *StaleError) Is(target error) bool { return target == ErrConflict }

// AheadNodeError reports that signing is disabled because the database lost an activation in a
// failover or restore. To fix it, run gdn recover. The error matches ErrNodeAhead.
type AheadNodeError struct{ Ahead AheadNode }

func (e *AheadNodeError) Error() string {
	witness := "the control plane has published"
	if e.Ahead.Node != "" {
		witness = "node " + e.Ahead.Node + " serves"
	}
	return fmt.Sprintf("%s epoch %d, generation %d (version %d), which the database does not contain: "+
		"the database failed over or was restored from an older backup; publishing is blocked until you run gdn "+
		"recover --bump-epoch, or gdn recover --adopt to keep that version",
		witness, e.Ahead.Epoch, e.Ahead.Generation, e.Ahead.Version)
}

func (e *AheadNodeError) Is(target error) bool { return target == ErrNodeAhead }

// Values of TargetError.Code.
const (
	CodeNoParent       = "no_parent"       // nothing is published, or the live version is the first one
	CodeVersionUnknown = "version_unknown" // no such version is stored
	CodeVersionLive    = "version_live"    // the version is already live

	CodeVersionPruned     = "version_pruned"     // the version's content was deleted
	CodeVersionUnverified = "version_unverified" // no known key authenticates the version
	CodeZoneAbsent        = "zone_absent"        // the version does not contain the zone
	CodeZoneUnchanged     = "zone_unchanged"     // the zones already have the target's content
	CodeParentUndone      = "parent_undone"      // the live version is a rollback of its parent
)

// TargetError reports that a version cannot be read or rolled back to (HTTP 409).
type TargetError struct {
	Code    string
	Version uint64     // requested version; 0 means the parent
	Live    uint64     // 0 if nothing is published
	Zone    string     // the zone concerned, if any
	Key     seal.KeyID // the signing key, for CodeVersionUnverified
}

func (e *TargetError) Error() string {
	switch {
	case e.Code == CodeVersionPruned:
		return fmt.Sprintf("version %d was pruned; choose a retained version from the history", e.Version)
	case e.Code == CodeVersionUnverified:
		return fmt.Sprintf("cannot authenticate version %d, which is signed with key %s; if you trust that key and "+
			"the database, add the public key to GUARDYN_CONFIG_RETIRED_KEYS on the control plane", e.Version, e.Key)
	case e.Code == CodeZoneAbsent && e.Version == 0:
		return fmt.Sprintf("zone %s is not in the live version; to remove its saved rows, delete the zone", e.Zone)
	case e.Code == CodeZoneAbsent:
		return fmt.Sprintf("version %d does not contain zone %s; choose a version from the zone's history", e.Version, e.Zone)
	case e.Code == CodeParentUndone:
		return fmt.Sprintf("live version %d is already a rollback of zone %s, and its parent, version %d, has the change that was undone; "+
			"name a version, or go further back with --zone", e.Live, e.Zone, e.Version)
	case e.Code == CodeZoneUnchanged:
		return "the selected zones already have that content; choose another version from their history"
	case e.Code == CodeNoParent && e.Zone != "":
		return fmt.Sprintf("zone %s has no earlier published content to roll back to; to remove it, delete the zone and apply", e.Zone)
	case e.Code == CodeNoParent && e.Live == 0:
		return "nothing is published yet, so there is nothing to roll back to"
	case e.Code == CodeNoParent:
		return fmt.Sprintf("version %d is live and has no parent to roll back to; choose a version from the history", e.Live)
	case e.Code == CodeVersionLive:
		return fmt.Sprintf("version %d is already live", e.Live)
	}
	return fmt.Sprintf("there is no version %d; choose a version from the history", e.Version)
}

// RolloutOpenError reports that an open rollout blocks the operation. It matches ErrRolloutOpen
// (HTTP 409).
type RolloutOpenError struct{ Rollout barrier.Rollout }

func (e *RolloutOpenError) Error() string {
	state, verb := string(e.Rollout.State), "abort"
	if e.Rollout.OnTrial() {
		state, verb = "on trial", "revert"
	}
	return fmt.Sprintf("rollout %s (generation %d, version %d) is %s: wait for it to finish, or %s it first",
		e.Rollout.ID, e.Rollout.Generation, e.Rollout.Version, state, verb)
}

func (e *RolloutOpenError) Is(target error) bool { return target == ErrRolloutOpen }

// ErrRolloutOpen means that a rollout is in progress. See RolloutOpenError.
var ErrRolloutOpen = errors.New("a rollout is already in progress")

// ErrRolloutState means that the rollout's state does not allow the operation. See
// RolloutStateError.
var ErrRolloutState = errors.New("the rollout's state does not allow this operation")

// RolloutStateError reports an attempt to abort a decided rollout or to revert one that is not on
// trial. It matches ErrRolloutState (HTTP 409).
type RolloutStateError struct {
	Verb    string // "abort", "revert"
	Rollout barrier.Rollout
}

func (e *RolloutStateError) Error() string {
	s := fmt.Sprintf("rollout %s (generation %d, version %d) is %s", e.Rollout.ID, e.Rollout.Generation, e.Rollout.Version, e.Rollout.State)
	switch {
	case e.Verb == "abort" && e.Rollout.OnTrial():
		return s + ", on trial: revert it instead of aborting it"
	case e.Verb == "revert" && e.Rollout.Voting():
		return s + ", not on trial: abort it instead of reverting it"
	case e.Verb == "revert" && e.Rollout.State == barrier.Committed:
		return s + " without a confirm window: roll back to an earlier version instead of reverting"
	}
	return s
}

func (e *RolloutStateError) Is(target error) bool { return target == ErrRolloutState }

// CheckMessage validates the user's message for an operation. It returns nil if the message is
// valid.
func CheckMessage(message string) *Problem {
	if len(message) > MaxMessage || !utf8.ValidString(message) || strings.IndexByte(message, 0) >= 0 {
		return &Problem{
			Object: "message", Code: "message_invalid",
			Message: fmt.Sprintf("message must be at most %d bytes of UTF-8 without NUL characters", MaxMessage),
		}
	}
	return nil
}
