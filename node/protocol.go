package node

import (
	"github.com/guardyn-edge/guardyn/internal/sys/durable"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// The messages of the node protocol, for implementations of [Source] and [RolloutSource].
// docs/spec/node-protocol.md describes their fields.
type (
	// Poll requests a newer configuration than the one being served.
	Poll = nodeproto.Poll
	// Answer is the response to a Poll. Its Artefact is nil if the node is current. If the Poll has
	// a Nonce, set Freshness with seal.SignFreshness: a new node installs nothing without it.
	Answer = nodeproto.Answer
	// Ack reports the configuration being served.
	Ack = nodeproto.Ack
	// AckError is an error that a node reports, with a Code, a Message and the rejected Version.
	AckError = nodeproto.AckError
	// FailedHosts lists the TLS Hosts that a node could not load.
	FailedHosts = nodeproto.FailedHosts
	// FailedHost has the Zone ID, Host name and error Message of one of them.
	FailedHost = nodeproto.FailedHost
	// Build describes the node's software.
	Build = nodeproto.Build
	// Pools reports the health of origins.
	Pools = nodeproto.Pools
	// OriginDown is an origin that receives no requests.
	OriginDown = nodeproto.OriginDown
	// Self is the node's identity and cohort membership.
	Self = nodeproto.Self
	// Candidate is the signed snapshot of an open rollout.
	Candidate = nodeproto.Candidate
)

// ErrAhead is returned by a Source if the node serves a newer activation than the source knows.
var ErrAhead = nodeproto.ErrAhead

// Fingerprint identifies an offer. A Source can skip the download if it equals Poll.Rejected.
func Fingerprint(a *seal.Artefact) string { return nodeproto.Fingerprint(a) }

// StateDir is a locked directory for Config.Dir.
type StateDir = durable.Dir

// OpenStateDir creates the directory if necessary and locks it. The caller must close it.
func OpenStateDir(path string) (*StateDir, error) { return durable.Open(path) }
