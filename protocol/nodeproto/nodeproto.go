// Package nodeproto defines the messages exchanged between edge nodes and the control plane.
// Package api carries them over HTTP.
package nodeproto

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/seal"
)

// The default poll interval, the longest long poll, and the longest backoff after failed polls.
const (
	DefaultInterval = 5 * time.Second
	MaxWait         = 55 * time.Second
	MaxBackoff      = 60 * time.Second
)

// ErrAhead means that a poll or acknowledgement reported an activation newer than any the control
// plane knows. This can happen after restoring an old database backup.
var ErrAhead = errors.New("this node has a newer configuration than the control plane")

// ErrRecoveryPending refuses the poll of a node that serves nothing, while the live version may be older
// than the one that other nodes serve.
var ErrRecoveryPending = errors.New("a new node waits for the recovery")

// CodeRecoveryPending is the API's code for ErrRecoveryPending.
const CodeRecoveryPending = "recovery_pending"

// Poll is a node's request for a newer configuration.
type Poll struct {
	Have        uint64 // version being served, or 0
	Generation  uint64
	Epoch       uint64
	Nonce       string        // 16 to 64 hex characters, or empty
	Wait        time.Duration // 0 to MaxWait, whole seconds
	TrustedKeys []seal.KeyID
	// Held is the optional PayloadBLAKE3 (64 hex digits) of a candidate that the node has already
	// verified and built. A response that activates it omits the payload.
	Held string
	// Dictionary identifies the node's current payload, so that a newer one can be sent as a delta
	// (a Coding). The zero value requests the full payload.
	Dictionary seal.DictionaryID
	// Trial is the ID of the rollout whose provisional activation the node is requesting or
	// serving, if any.
	Trial string
	// Purged is the last purge log position that the node has applied, or NoPurges if it has no
	// position. The poll returns when the log advances. It is empty if the node has no cache.
	Purged string
	// Rejected is the Fingerprint of a previously rejected artefact. If the response headers match
	// it, the client skips downloading the payload. A long poll waits for another artefact.
	Rejected string
	// ContentHash is the hash of the served snapshot, or empty. It lets the control plane detect a
	// node that serves other content under the live generation.
	ContentHash string
	// AckFormat is the format that the control plane last announced to the node, or 0 if the node
	// does not track it. A control plane with a newer format responds without waiting.
	AckFormat int
}

// Answer is the response to a Poll. Artefact is nil if the node is up to date (204).
type Answer struct {
	Artefact *seal.Artefact
	// Held reports that the artefact matches Poll.Held, so its payload was omitted.
	Held bool
	// Coding, if not nil, is the payload as a delta against Poll.Dictionary. On the sending side,
	// Artefact also has the full payload.
	Coding *seal.Coding
	// Skipped reports that the artefact matched Poll.Rejected and was not downloaded.
	Skipped   bool
	Version   uint64 // live version, 0: nothing published yet
	Freshness string // header value, empty when no nonce was sent
	// Purges is the latest purge log position, for comparison with Poll.Purged. It is an unsigned
	// hint, and is empty if the control plane has no purge log.
	Purges string
	// AckFormat is the newest Ack format that the control plane stores, or 0 if it announced none.
	AckFormat int
	// Recheck asks the node to acknowledge again and to read its cohort membership.
	Recheck bool
}

// NoPurges is the value of Poll.Purged for a node that has no purge log position yet.
const NoPurges = "none"

// Ack reports the configuration that a node is serving and any failure to update it.
type Ack struct {
	Version     uint64 `json:"version"` // 0 if no configuration is loaded
	Generation  uint64 `json:"generation"`
	Epoch       uint64 `json:"epoch"`
	ContentHash string `json:"content_hash"`
	Boot        string `json:"boot"` // random process ID, 32 hex digits
	// Sequence numbers a process's acknowledgements in sending order, starting at 1. Zero means
	// unnumbered.
	Sequence    uint64       `json:"sequence,omitzero"`
	TrustedKeys []seal.KeyID `json:"trusted_keys"`
	Freshness   string       `json:"freshness,omitempty"` // "", "fresh", "stale"
	// Activation is the signed activation being served. It proves the version, generation and epoch
	// above.
	Activation seal.SignedActivation `json:"activation,omitempty"`
	Error      *AckError             `json:"error,omitempty"`
	// Purged is the last purge log position that the node has applied, or nil if it has no cache.
	Purged *seal.PurgeMark `json:"purged,omitempty"`
	Pools  *Pools          `json:"pools,omitempty"` // nil if not reported
	// Build is nil for nodes of the first release.
	Build *Build `json:"build,omitempty"`
	// FailedHosts is nil if every TLS host of the served snapshot is loaded.
	FailedHosts *FailedHosts `json:"failed_hosts,omitempty"`
	// Stopping is set in the last acknowledgement of a process that stops or hands over.
	Stopping bool `json:"stopping,omitzero" doc:"Whether the process is stopping. Previews then do not wait for the node."`
	// Held is set while the node's administrator holds it on an earlier snapshot.
	Held bool `json:"held,omitzero" doc:"Whether gdn node hold keeps the node on an earlier version."`
	// Hold is nil unless Held is set.
	Hold *Hold `json:"hold,omitzero" doc:"What a held node serves. Older nodes omit it."`
}

// Fingerprint identifies an artefact by its envelope, without reading the payload.
func Fingerprint(a *seal.Artefact) string {
	return strings.Join([]string{
		strconv.FormatUint(a.Version, 10), a.ContentHash, a.Signature, string(a.KeyID), string(a.Activation),
	}, "|")
}

// Self is a node's identity as registered with the control plane.
type Self struct {
	ID     string `json:"id"` // UUID; the node's MemberID in rollouts
	Name   string `json:"name"`
	Cohort bool   `json:"cohort"` // whether it takes part in rollouts
	// SecretRecipient is the age recipient of the fleet's TLS private keys, if one is configured.
	SecretRecipient string `json:"secret_recipient,omitempty"`
	// Heartbeat asks a node outside the cohort to repeat this request at its poll interval.
	Heartbeat bool `json:"heartbeat,omitzero" doc:"Whether the node should repeat this request every 5 seconds, even outside the cohort."`
	// Outdated, if set, is a content hash. The node must not ask for traffic while it serves that content.
	Outdated string `json:"outdated,omitempty" doc:"A content hash. The node must not report itself ready while it serves that content."`
}

// Candidate is the signed snapshot proposed by a rollout. It has no activation yet.
type Candidate struct {
	seal.Sealed
	Margin int // allowed 5xx increase in a trial, in hundredths of a percentage point
}

// CandidateDigest returns the digest that identifies a snapshot in a rollout. It does not depend on
// the signing key.
func CandidateDigest(contentHash string) string { return "content:" + contentHash }
