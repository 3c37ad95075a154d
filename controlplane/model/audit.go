package model

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/archive"
)

// OutcomeOf returns the audit log outcome code for err.
func OutcomeOf(err error) string {
	var (
		problems   *ProblemsError
		disruptive *DisruptiveError
		changed    *PlanChangedError
		target     *TargetError
		ahead      *AheadNodeError
	)
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, &problems):
		return "problems"
	case errors.As(err, &disruptive):
		return "disruptive"
	case errors.As(err, &changed):
		return "plan_changed"
	case errors.As(err, &target):
		return target.Code
	case errors.As(err, &ahead):
		return "ahead_node"
	case errors.Is(err, archive.ErrDamaged):
		return archive.CodeDamaged
	case errors.Is(err, ErrRolloutOpen):
		return "rollout_open"
	case errors.Is(err, ErrRolloutState):
		return "rollout_state"
	case errors.Is(err, ErrKeyReused):
		return "idempotency_key_reused"
	case errors.Is(err, ErrConflict):
		return "conflict"
	case errors.Is(err, ErrKeyMismatch):
		return "key_mismatch"
	case errors.Is(err, ErrNodeAhead):
		return "node_ahead"
	}
	return "error"
}

// AuditDetail encodes the details of an audit entry, omitting empty strings and false values.
func AuditDetail(members map[string]any) string {
	maps.DeleteFunc(members, func(_ string, v any) bool { return v == "" || v == false })
	b, err := Encode(members)
	if err != nil {
		return ""
	}
	return string(slices.Clip(b))
}

// AuditEntry is an entry in the append-only audit log.
type AuditEntry struct {
	ID        string // UUIDv7
	At        time.Time
	Workspace string // empty for platform actions
	Actor     string // email, with the issuer of a delegated token; "node NAME"; or "system"
	From      string // remote address
	Action    string // zone.create, record.add, config.apply, config.node_rejected
	Target    string
	Outcome   string // ok, or the error's code
	Detail    string // JSON object, or empty

	holders    Holders
	credential Credential
}

// The audit entry for a zone deletion identifies the zone, whose name may be reused.
const (
	ActionZoneDelete = "zone.delete"
	DetailZoneID     = "zone_id"
)

// ActionAheadProven records that a node proved it is ahead, which stops all signing.
const ActionAheadProven = "config.signing_stopped"
