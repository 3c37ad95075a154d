package barrier

import "time"

// Limits enforced by every store adapter. They are chosen to fit the most restrictive one.
const (
	MaxMembers       = 1000      // members in a roster
	MaxIDBytes       = 64        // length of a MemberID, BootID or RolloutID
	MaxNameBytes     = 200       // length of a proposer, operator or lease holder name
	MaxDigestBytes   = 200       // length of a Digest or build digest
	MaxReasonBytes   = 1000      // longer reasons and details are truncated at a rune boundary
	MaxArtefactBytes = 4 << 20   // size of an artefact
	MaxNumber        = 1<<63 - 1 // largest version or token

	MinDeadline    = 100 * time.Millisecond
	MaxDeadline    = 24 * time.Hour
	MaxWindow      = 24 * time.Hour
	MinEvidenceTTL = 10 * time.Millisecond
	MaxEvidenceTTL = time.Hour
	MaxGrace       = time.Hour
	MinLease       = 10 * time.Millisecond
	MaxLease       = 10 * time.Minute

	// ArtefactRetention is the minimum time an artefact is stored after its last Put, even if
	// nothing refers to it.
	ArtefactRetention = 24 * time.Hour
)

// Defaults for the zero fields of a [Proposal].
const (
	DefaultDeadline    = 5 * time.Minute
	DefaultSoak        = 10 * time.Second
	DefaultGrace       = 5 * time.Second
	DefaultEvidenceTTL = 5 * time.Second
)
