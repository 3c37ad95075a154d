package barrier

import (
	"context"
	"time"
)

// Proposal requests a rollout. Durations must be whole milliseconds. Zero durations use the Default
// constants. Soak, Grace and EvidenceTTL require a Window, which must be at least twice Soak. Grace
// should cover the maximum clock skew plus one poll interval.
type Proposal struct {
	ID             RolloutID     `json:"id"`       // idempotency key chosen by the proposer
	Proposer       string        `json:"proposer"` // name for display; required
	Digest         Digest        `json:"digest"`   // the artefact, already stored with Put
	Version        uint64        `json:"version"`
	RosterRevision uint64        `json:"roster_revision"` // expected Roster.Revision
	Seen           uint64        `json:"seen"`            // expected Head.Generation
	After          uint64        `json:"after"`           // the new generation will exceed this
	Deadline       time.Duration `json:"deadline_ms"`     // time allowed for voting
	Window         time.Duration `json:"window_ms"`       // confirm window, or 0 for none
	Soak           time.Duration `json:"soak_ms"`         // how long members must stay healthy
	Grace          time.Duration `json:"grace_ms"`        // extra wait before members revert
	// EvidenceTTL, with a window only, is for how long evidence counts that is not renewed; 0:
	// DefaultEvidenceTTL, or half of Soak if that is less, but not less than 1 s. The default is
	// also at most 1.5 times Window minus Soak, which only affects windows of about a second or
	// less.
	EvidenceTTL time.Duration `json:"evidence_ttl_ms"`
}

// Reader reads a cohort's state. Reads are linearizable: they reflect every write that completed
// before the call.
type Reader interface {
	// Current returns the whole row and the store's time.
	Current(ctx context.Context) (Row, error)

	// Look returns m's part of the row and the store's time. m need not be in the roster.
	Look(ctx context.Context, m MemberID) (View, error)

	// Watch returns a channel that receives a value when the topic may have changed. The channel
	// closes when ctx ends. Notifications are only hints and may be coalesced, delayed, lost or
	// spurious. An adapter without change detection may never send one.
	Watch(ctx context.Context, t Topic) <-chan struct{}
}

// Topic selects the part of the row to watch.
type Topic string

// Members watch TopicHead. Coordinators watch both topics.
const (
	TopicHead  Topic = "head"  // Head and Roster
	TopicVotes Topic = "votes" // Ballots and Registrations
)

// Voter is the part of the store that members use. Each write is atomic, and durable once it
// returns nil. Writes are idempotent, so they can be retried after a lost response.
type Voter interface {
	Reader

	// Join registers boot as the member's current process. Ballots of earlier processes stop
	// counting, and their calls return ErrSuperseded.
	//
	// Pass the incarnation from the last registration read. If another boot has joined since, Join
	// returns ErrSuperseded, so a delayed Join from an old process has no effect.
	Join(ctx context.Context, m MemberID, boot BootID, incarnation uint64) (Registration, error)

	// Ack votes for the rollout, stating that m has built the artefact and can swap to it.
	// buildDigest identifies the build in 0 to MaxDigestBytes bytes. The rollout commits only if
	// all build digests match.
	//
	// During a trial, a new process may vote in place of an earlier one that acked and wrote
	// nothing else. Its build digest must be the same.
	//
	// Errors: ErrUnknown, ErrStranger, ErrSuperseded, ErrJoinedLate, ErrDecided, ErrLate, ErrVoted.
	Ack(ctx context.Context, r Ref, m MemberID, boot BootID, buildDigest string) error

	// Nack votes against the rollout. It returns the same errors as Ack.
	Nack(ctx context.Context, r Ref, m MemberID, boot BootID, reason string) error

	// Converge records or renews evidence that m is healthy on the trial. Renewing within the
	// evidence TTL continues the soak period. A later renewal restarts it.
	//
	// Errors: ErrUnknown, ErrStranger, ErrSuperseded, ErrJoinedLate (this process did not vote),
	// ErrNoWindow, ErrDecided, ErrWithdrawn.
	Converge(ctx context.Context, r Ref, m MemberID, boot BootID, detail string) error

	// Withdraw reports that the trial failed on m and removes m's evidence. It cannot be undone,
	// and a second call keeps the first reason. It returns the same errors as Converge, except
	// ErrWithdrawn.
	Withdraw(ctx context.Context, r Ref, m MemberID, boot BootID, reason string) error

	// Revert undoes a trial; see [Decider]. Members pass a [ByDeadman] authority.
	Revert(ctx context.Context, r Ref, by Authority, reason string) error
}

// Decider is the part of the store that coordinators use. Each write is atomic and durable, and
// checks all its conditions, including deadlines, as part of the write. Repeating a decision with
// the same token succeeds without effect. A conflicting decision returns a [*DecidedError].
type Decider interface {
	Reader

	// Claim makes t the only token allowed to decide, and moves a Proposed rollout to Staging. It
	// returns ErrFenced if t is lower than the current claim.
	Claim(ctx context.Context, t Token) error

	// Commit accepts a rollout that every member voted for. With a confirm window it starts the
	// trial and sets ConfirmDeadline. Otherwise it updates the committed pointer.
	//
	// Errors: ErrUnknown, ErrDecided, ErrFenced, ErrRoster, ErrLate, ErrBarrier.
	Commit(ctx context.Context, r Ref, t Token) error

	// Abort cancels a Proposed or Staging rollout. The authority must be ByClaim or ByOperator.
	//
	// Errors: ErrUnknown, ErrDecided, ErrFenced.
	Abort(ctx context.Context, r Ref, by Authority, reason string) error

	// Confirm makes a trial final and updates the committed pointer.
	//
	// Errors: ErrUnknown, ErrDecided, ErrFenced, ErrNoWindow, ErrLate, ErrNotConverged.
	Confirm(ctx context.Context, r Ref, t Token) error

	// Revert undoes a trial. A coordinator or operator may call it at any time. A member of the
	// rollout may call it after [Rollout.RevertDue].
	//
	// Errors: ErrUnknown, ErrDecided, ErrFenced, ErrNoWindow, ErrStranger, ErrSuperseded, ErrEarly.
	Revert(ctx context.Context, r Ref, by Authority, reason string) error
}

// Proposing is the part of the store that proposers and operators use. Each write is atomic, and
// durable once it returns nil.
type Proposing interface {
	Reader

	// Propose opens a rollout with the next generation and the current roster as its membership.
	// Repeating a proposal returns the same rollout as long as it is the newest.
	//
	// Errors: ErrInvalid (listing every problem), *OpenError, ErrRoster, ErrStale, ErrNoBaseline.
	Propose(ctx context.Context, p Proposal) (Rollout, error)

	// SetRoster replaces the roster with 1 to MaxMembers members, given in any order. revision must
	// be the current roster revision, which is 0 for a new cohort. The same write aborts a Proposed
	// or Staging rollout. The roster cannot change during a trial. Setting the same members again
	// has no effect.
	//
	// Errors: ErrInvalid, ErrRoster, *OpenError.
	SetRoster(ctx context.Context, revision uint64, members []MemberID) (Roster, error)

	// AdoptBaseline sets the initial committed pointer to p, which must have generation 0. It never
	// replaces an existing pointer.
	AdoptBaseline(ctx context.Context, p Pointer) (BaselineOutcome, error)
}

// BaselineOutcome is the result of adopting a baseline, the cohort's initial artefact.
type BaselineOutcome string

// Baseline outcomes. A host reports BaselineSkipped if no baseline is configured. BaselineFailed
// means that the baseline is missing or conflicts with the stored one.
const (
	BaselineAdopted    BaselineOutcome = "adopted"    // it became the committed pointer
	BaselineVerified   BaselineOutcome = "verified"   // it was already the committed pointer
	BaselineSuperseded BaselineOutcome = "superseded" // a later change has been committed
	BaselineSkipped    BaselineOutcome = "skipped"
	BaselineFailed     BaselineOutcome = "failed"
)

// Store holds a cohort's shared state. Adapters implement it for a particular database or
// transport. Notifications are only hints, so callers read the state again before each decision.
type Store interface {
	Voter
	Decider
	Proposing
}

// Lease grants one process the coordinator role for a limited time.
type Lease struct {
	Holder string        `json:"holder"` // unique per process; include a random part
	Token  Token         `json:"token"`
	TTL    time.Duration `json:"ttl_ms"`
}

// Leases elects the coordinator. Tokens must strictly increase across all holders, so the lease
// record is never deleted. Two simultaneous holders can stall progress but cannot violate safety,
// because Claim fences the older one.
type Leases interface {
	// Acquire takes a free or expired lease with a new token, or renews it for its current holder.
	// ttl must be between MinLease and MaxLease. It returns a *HeldError if another process holds
	// the lease.
	Acquire(ctx context.Context, holder string, ttl time.Duration) (Lease, error)

	// Renew extends the lease by its TTL. It returns ErrLost if the lease was released or its token
	// is no longer current.
	Renew(ctx context.Context, l Lease) error

	// Release frees the lease. It returns ErrLost in the same cases as Renew.
	Release(ctx context.Context, l Lease) error
}

// Artefacts stores proposed and committed artefacts for members to fetch. Store an artefact before
// proposing it.
type Artefacts interface {
	// Put durably stores an artefact under its digest. It returns ErrInvalid if the artefact
	// exceeds MaxArtefactBytes. Artefacts are immutable, so a second Put only extends the
	// retention. An artefact that the row does not refer to is deleted some time after
	// ArtefactRetention.
	//
	// If d is "sha256:" and the hexadecimal hash of artefact, Put may replace a corrupt copy. The
	// stores in this module do.
	Put(ctx context.Context, d Digest, artefact []byte) error

	// Get returns the artefact, or ErrNoArtefact if it is not stored. The caller must verify the
	// digest.
	Get(ctx context.Context, d Digest) ([]byte, error)
}

// Host is implemented by the application whose configuration is rolled out. A [Member] makes one
// call at a time, except that a Converged call that overruns its timeout can overlap later calls.
// The Member converts panics to errors.
type Host interface {
	// Digest returns the artefact's digest, such as "sha256:" followed by its hash. Proposers and
	// members must compute the same value.
	Digest(artefact []byte) (Digest, error)

	// Classify reports whether the process can apply the artefact without being replaced. running
	// is the current artefact, or zero if there is none.
	Classify(ctx context.Context, running Pointer, artefact []byte) (Class, error)

	// Prepare validates and builds the artefact without serving it. During voting, an error rejects
	// the rollout and is shown to operators.
	Prepare(ctx context.Context, p Pointer, artefact []byte) (Prepared, error)

	// Converged checks the health of the artefact installed by the most recent Swap. The Member
	// calls it at each poll of a trial, and may do so while the store is unreachable.
	//
	// Set Health.Failed as soon as the change is known to be broken, which reverts it at once. An
	// error, a timeout or Converged = false means "not healthy yet": unless an earlier check passed,
	// the host keeps serving the change until less than the soak remains of the confirm window.
	Converged(ctx context.Context) (Health, error)
}

// Health is the result of a Host's health check.
type Health struct {
	Converged bool
	Detail    string // what was checked or what failed, for display

	// Failed reports that the trial cannot succeed. The member withdraws at once instead of waiting
	// to converge. If it has never reported healthy, it reverts even without the store.
	Failed bool
}

// Class describes whether a change can be applied live. Reason explains why and, for a refused
// change, what to do instead.
type Class struct {
	Refused bool   // the change requires a new process, or live changes are disabled
	Name    string // "live-safe", "replacement-required", "refuse"
	Reason  string
}

// Prepared is an artefact that is built but not yet served. The Member calls either Swap or
// Discard, once.
type Prepared interface {
	// BuildDigest identifies the build result and may be empty. The rollout aborts unless it is
	// equal on all members.
	BuildDigest() string

	// Swap starts serving the artefact. If it fails, the previous artefact must remain in service.
	Swap(ctx context.Context) error

	// Discard releases the build's resources.
	Discard()
}

// Slots is a member's durable local storage. Writes must be atomic. Package slotfile implements it
// on a directory.
type Slots interface {
	// Load returns the saved state, or the zero Memory if there is none. A member calls it at
	// startup, and after a failed Save to learn whether the write took effect.
	Load(ctx context.Context) (Memory, error)

	// Save durably stores m and deletes artefacts that m does not refer to. The caller has already
	// stored m's artefacts with Keep.
	Save(ctx context.Context, m Memory) error

	// Keep durably stores the artefact under d.
	Keep(ctx context.Context, d Digest, artefact []byte) error

	// Bytes returns an artefact stored by Keep, or ErrNoArtefact.
	Bytes(ctx context.Context, d Digest) ([]byte, error)
}
