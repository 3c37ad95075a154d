package rollout

import (
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/protocol/policy"
	"github.com/guardyn-edge/guardyn/seal"
)

// RolloutMode selects how a change is published.
type RolloutMode string

// Rollout modes. In direct mode, the default, each node applies a change independently. In
// coordinated mode, either all cohort members apply it or none do.
const (
	RolloutDirect      RolloutMode = "direct"
	RolloutCoordinated RolloutMode = "coordinated"
)

// ClusterSettings holds the default rollout settings, which a request can override.
type ClusterSettings struct {
	Rollout       RolloutMode
	ConfirmWindow time.Duration // 0 for none; else at least twice Soak, coordinated only
	Deadline      time.Duration // time limit for voting
	Soak          time.Duration
	Margin        int   // allowed rise in the 5xx rate, in basis points
	Revision      int64 // incremented on each change, for compare-and-set
	Policy        Policy
}

// The cluster's publishing policy, and the part of it that one rollout can override. In an edit, a
// nil field is unchanged and an empty string selects the default.
type (
	Policy        = policy.Settings
	PolicyEdit    = policy.Edit
	TrialSettings = policy.Trial
	TrialEdit     = policy.TrialEdit
)

// DefaultMargin is one percentage point.
const DefaultMargin = 100

// ClusterSettingsEdit is a replacement for the cluster settings. A nil field selects the default. A
// non-nil field is used as given, even if it points to zero.
type ClusterSettingsEdit struct {
	Rollout       *RolloutMode   // default: RolloutDirect
	ConfirmWindow *time.Duration // default: 0, meaning no window
	Deadline      *time.Duration // default: barrier.DefaultDeadline
	Soak          *time.Duration // default: barrier.DefaultSoak
	Margin        *int           // default: DefaultMargin
	Revision      int64          // expected current revision
	Policy        PolicyEdit     // changes to the current policy
}

// RolloutRequest overrides the cluster settings for one apply or rollback. Nil fields use the
// cluster settings.
type RolloutRequest struct {
	Mode          RolloutMode // empty for the cluster default
	ConfirmWindow *time.Duration
	Deadline      *time.Duration
	Soak          *time.Duration
	Margin        *int
	Trial         TrialEdit
	// AcceptImpact accepts the harm that replay predicts.
	AcceptImpact bool
	// Override is the reason for using weaker settings than the cluster requires. Operators only.
	Override string
}

// Rollout describes a current or past coordinated rollout.
type Rollout struct {
	barrier.Rollout
	Kind        seal.ActivationKind // apply or rollback
	ContentHash string
	Message     string
	By          string
	Margin      int
	Trial       TrialSettings
	Stages      barrier.Stages  // omitted in listings
	Members     []RolloutMember // omitted in listings
	WaitingFor  []string        // members yet to vote or report health, while open
	Now         time.Time       // the store's current time
	// Seen is a hash of the user-visible state, excluding evidence renewal times. It is set
	// together with Members. See AwaitRollout.
	Seen string
}

// RolloutMember is one node's status in a rollout.
type RolloutMember struct {
	barrier.Seat
	Name      string
	Restarted bool // the node restarted after voting
}
