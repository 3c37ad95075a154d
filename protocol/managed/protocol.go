// Package managed delivers signed, forward-only state from control planes to nodes, beside the
// snapshot. A [Feed] serves the state and a [Follower] verifies and stores it.
// docs/spec/managed-state.md specifies the format.
package managed

import (
	"encoding/hex"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// Record kinds, and the keys of their values.
const (
	KindCertificate = "certificate"
	FieldChain      = "chain"
	FieldSealedKey  = "sealed_key"

	KindChallenge         = "challenge"
	FieldType             = "type"
	FieldKeyAuthorization = "key_authorization"

	KindOwner      = "owner"
	OwnerName      = "@" // a zone has one such item
	FieldWorkspace = "workspace"

	// KindOriginGrants has one item, which belongs to no zone. Package origingrant encodes its value.
	KindOriginGrants         = "origin_grants"
	NoZone           zone.ID = "00000000-0000-0000-0000-000000000000"

	// KindInheritedGrant has an item for each directory of a zone. Package origingrant encodes it.
	KindInheritedGrant = "inherited_grant"
	// KindDirectoryRule has one item, which belongs to no zone.
	KindDirectoryRule = "directory_rule"
	FieldNeedsGrant   = "needs_grant"
	// KindRangeRule has an item for each workspace that may need a grant for every private address. It has
	// the workspace's ID as its name, belongs to no zone, and has FieldNeedsGrant.
	KindRangeRule = "range_rule"

	// These kinds belong to no zone ID either. Package zonedns encodes their values. KindZoneDNS has
	// an item for each zone name, and KindFleetDNS has one.
	KindZoneDNS  = "zone_dns"
	KindFleetDNS = "fleet_dns"
)

// Protocol limits.
const (
	// MaxBatch limits the records in a response, and the challenges that a node reports.
	MaxBatch = 256
	// MaxResponse is the maximum size of a response in bytes.
	MaxResponse = (MaxBatch + 1) * (seal.MaxManagedRecord + 1)
	// MaxWait limits a long poll.
	MaxWait = 25 * time.Second
	// NonceLength is the length of Poll.Nonce.
	NonceLength = 32
)

// Key identifies an item of managed state.
type Key struct {
	Kind string
	Zone zone.ID
	Name string
}

// KeyOf returns the key of r.
func KeyOf(r *seal.ManagedRecord) Key { return Key{r.Kind, r.Zone, r.Name} }

// Position identifies the last batch that a node applied. The zero value requests all records.
type Position struct {
	Platform string     `json:"platform,omitempty" doc:"The platform of the last batch."`
	Epoch    uint64     `json:"epoch,omitzero" doc:"The epoch of the last batch."`
	KeyID    seal.KeyID `json:"key_id,omitempty" doc:"The key that signed the last batch."`
	Sequence uint64     `json:"sequence,omitzero" doc:"The end of the last batch."`
}

// Poll is a node's request for records.
type Poll struct {
	After      Position `json:"after" doc:"The position that the node has reached."`
	Nonce      string   `json:"nonce" doc:"32 random hex digits, which the response repeats."`
	Wait       uint16   `json:"wait,omitzero" doc:"Seconds to wait for a change. Values above 25 mean 25."`
	Challenges []uint64 `json:"challenges,omitempty" doc:"Sequence numbers of the challenges that the node serves."`
}

func digest(records []byte) string {
	sum := blake3.Sum256(records)
	return hex.EncodeToString(sum[:])
}
