package rollout

import (
	"context"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// NewRollout is a candidate with its proposal.
type NewRollout struct {
	Row            model.RolloutRow // the cohort assigns Generation
	Proposal       barrier.Proposal
	Observation    *Observation         // nil if the rollout needs no evidence
	Stages         [][]barrier.MemberID // nil unless the trial has several stages
	Also           []model.AuditEntry   // further audit entries
	SeenGeneration uint64
	Insert         *model.NewSnapshot // nil if the version is already stored
	Reseal         *seal.Sealed       // nil to use the stored seal
	// Complete returns the audit entry and optional Replay for the proposed rollout. It may be
	// called more than once.
	Complete func(barrier.Rollout) (model.AuditEntry, *model.Replay, error)
	Zones    *model.ZoneRecord // may be nil

	// Roster holds the sorted members that the store must put on the roster before it proposes. It is
	// nil if the roster is to stay.
	Roster []barrier.MemberID
	// PresentOnly makes the store give the rollout the flag of that name.
	PresentOnly bool
}

// StoredSeal holds the fields of a stored snapshot that are needed to sign an activation.
type StoredSeal struct {
	Version       uint64
	ContentHash   string
	KeyID         seal.KeyID
	PayloadBLAKE3 string
	Bytes         int64
}

// DecisionFacts is the input to Decider.Decided, read in the transaction that changes the rollout.
type DecisionFacts struct {
	Before, After barrier.Head
	Platform      model.Platform
	Live          *StoredSeal      // nil if nothing is live
	Row           model.RolloutRow // row for After.Rollout
	Candidate     StoredSeal       // the proposed snapshot
	Node          string           // node whose deadman timer caused the change, if any
}

// Decision lists the control plane changes to store in the same transaction as a rollout
// transition.
type Decision struct {
	Rollout     barrier.RolloutID
	Publish     *model.Publication // nil if the live activation is unchanged
	Provisional seal.SignedActivation
	Audit       []model.AuditEntry
	Event       *RolloutEvent // for an EventStore to queue, or nil
}

// Committer stores a signed version. The package publish describes its methods.
type Committer interface {
	Publish(ctx context.Context, p model.Publication) error
	ProposeRollout(ctx context.Context, n NewRollout) (barrier.Rollout, error)
}
