// Package zonedns defines the DNS state of a zone that a rollback must not undo: its serial, DNSSEC
// keys, TSIG keys and dynamic updates. Control planes write it as managed state, and nodes serve it
// from a [Table]. docs/spec/managed-state.md specifies the format. The package has no I/O.
package zonedns

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// Limits for one zone. They keep a State within one managed record.
const (
	MaxAccessKeys   = 16
	MaxGrantItems   = 16 // names or types of one TSIG key
	MaxSecondaries  = 8
	MaxChallenges   = 100
	MaxProviderKeys = 6
	MaxAliases      = 100
	// MaxAddresses limits the addresses of one family, for an alias and for the fleet.
	MaxAddresses = 16
)

// State is the DNS state of one zone. It belongs to the zone's name, so it outlives the zone, and a
// zone that is created again keeps its serial and signing keys.
type State struct {
	Name zone.Name `json:"name"`
	// Zone and Workspace own the TSIG keys and challenges. A zone with another ID must not use those.
	Zone      zone.ID `json:"zone"`
	Workspace string  `json:"workspace"`
	// Lineage identifies the latest changes of DNSSEC and TSIG keys. See Descends.
	Lineage    []Stamp     `json:"lineage"`
	Head       Head        `json:"head"`
	DNSSEC     DNSSEC      `json:"dnssec,omitzero"`
	Access     []AccessKey `json:"access,omitempty"`
	Challenges []Challenge `json:"challenges,omitempty"`
	Updates    Log         `json:"updates,omitzero"`
}

// Head gives a serial one meaning on every node.
type Head struct {
	// Serial rises with every write of the State.
	Serial uint32 `json:"serial"`
	// Content is the ContentHash of the zone in the confirmed activation Epoch, Generation.
	Content    string `json:"content"`
	Epoch      uint64 `json:"epoch"`
	Generation uint64 `json:"generation"`
	// MaxTTL is the longest TTL of that content, in seconds. Resolvers may hold earlier content until
	// CachedUntil.
	MaxTTL      uint32    `json:"max_ttl"`
	CachedUntil time.Time `json:"cached_until,omitzero"`
	// Refresh is the refresh field of the SOA record.
	Refresh uint32 `json:"refresh"`

	// The remaining fields are set only while a key allows transfers.

	// SignedAt determines the validity of transferred signatures. See Validity.
	SignedAt time.Time `json:"signed_at,omitzero"`
	// Addresses are those of proxied names.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// Aliases holds the addresses of alias targets. A transfer fails while a target is missing.
	// It also lists the targets of HTTPS and SVCB records that are proxied in another zone.
	Aliases map[zone.Name]Alias `json:"aliases,omitempty"`
	// ResolvedAt is when Aliases last changed.
	ResolvedAt time.Time `json:"resolved_at,omitzero"`
}

// Alias holds the addresses of an alias target.
type Alias struct {
	// Proxied is set if the target is a proxied name, which has the addresses of the Head.
	Proxied   bool         `json:"proxied,omitzero" doc:"Whether the target is a proxied name."`
	Addresses []netip.Addr `json:"addresses,omitempty" doc:"The target's addresses of both families, sorted."`
}

// The lifetime of transferred signatures.
const (
	SignatureLifetime = 21 * 24 * time.Hour
	SignatureRenewal  = 24 * time.Hour
	// nodeRenewal is how often nodes renew the signatures by themselves if no control plane does. See
	// Head.Renewed.
	nodeRenewal = 3 * SignatureRenewal
	// clockSkew is how far the clock of a validator may be behind.
	clockSkew = time.Hour
)

// Validity returns the inception and expiration of transferred signatures.
func (h *Head) Validity() (from, until time.Time) {
	return h.SignedAt.Add(-clockSkew), h.SignedAt.Add(SignatureLifetime)
}

// renewals returns how often nodes have renewed the transferred signatures by themselves.
func (h *Head) renewals(now time.Time) uint32 {
	if h.SignedAt.IsZero() {
		return 0
	}
	return uint32(max(now.Sub(h.SignedAt), 0) / nodeRenewal)
}

// Renewed returns the head that nodes serve at a time. While no control plane renews the signatures,
// all nodes derive the same later validity and higher serial from the clock. A control plane raises
// the serial faster, so a node that is cut off never gets ahead of the others.
func (h Head) Renewed(now time.Time) Head {
	n := h.renewals(now)
	h.Serial += n
	h.SignedAt = h.SignedAt.Add(time.Duration(n) * nodeRenewal)
	return h
}

// highestSerial returns the highest serial that a node may have derived from h.
func (h *Head) highestSerial(now time.Time) uint32 {
	return h.Serial + h.renewals(now.Add(clockSkew))
}

// setSignedAt also moves the serial past those that nodes have derived from the earlier time.
func (h *Head) setSignedAt(at, now time.Time) {
	h.Serial, h.SignedAt = h.highestSerial(now), at
}

// SerialAt returns the serial that a node announces while it serves the given activation. A node
// that lacks the content of the head announces the previous serial.
func (h *Head) SerialAt(epoch, generation uint64) uint32 {
	if h.After(max(epoch, 1), generation) {
		return h.Serial - 1
	}
	return h.Serial
}

// After reports whether the head is from a later activation than the given one.
func (h *Head) After(epoch, generation uint64) bool {
	return h.Epoch > epoch || h.Epoch == epoch && h.Generation > generation
}

// SerialAfter reports whether a is greater than b (RFC 1982 §3.2).
func SerialAfter(a, b uint32) bool { return int32(a-b) > 0 }

// DNSSEC holds a zone's signing keys. The zone is signed if it has any.
type DNSSEC struct {
	Phase Phase `json:"phase,omitempty"`
	// Since identifies the change that began the phase.
	Since Stamp `json:"since,omitzero"`
	// Keys all appear in the DNSKEY set, and all sign the DNSKEY, CDS and CDNSKEY sets.
	Keys []Key `json:"keys,omitempty"`
	// Active is the tag of the key that signs all other sets. The tags of a zone's keys differ.
	Active uint16 `json:"active,omitzero"`
	// ProviderKeys belong to another provider of the zone. They only appear in the DNSKEY set.
	ProviderKeys []DNSKEY `json:"provider_keys,omitempty"`
	Move         Move     `json:"move,omitempty"`
	// ParentTTL is the longest TTL that the parent's DS set was seen with, in seconds.
	ParentTTL uint32 `json:"parent_ttl,omitzero"`
}

// Phase is a step in the life of a zone's signing keys.
type Phase string

// The phases. docs/reference/dns.md describes them.
const (
	Off         Phase = ""
	Publishing  Phase = "publishing"  // signed, but resolvers may still hold unsigned answers
	AwaitingDS  Phase = "awaiting_ds" // the parent can add the DS of the active key
	MovingIn    Phase = "moving_in"   // the parent still has the DS of another provider
	MovingOut   Phase = "moving_out"  // never stored; see Shown
	Secure      Phase = "secure"
	Introducing Phase = "introducing"  // a new key is in the DNSKEY set
	SwitchingDS Phase = "switching_ds" // the new key is active, and the parent must replace the DS
	Retiring    Phase = "retiring"     // resolvers may still need the other keys
	RemovingDS  Phase = "removing_ds"  // the parent must remove the DS
	Unsigning   Phase = "unsigning"    // resolvers may still hold the DS
)

// SignedPhases lists the phases other than Off.
func SignedPhases() []Phase {
	return []Phase{Publishing, AwaitingDS, MovingIn, MovingOut, Secure, Introducing, SwitchingDS, Retiring, RemovingDS, Unsigning}
}

// String returns the phase's name in the API.
func (p Phase) String() string { return cmp.Or(string(p), "off") }

// Signed reports whether the zone is signed.
func (d *DNSSEC) Signed() bool { return len(d.Keys) > 0 }

// ForParent returns the keys of the CDS and CDNSKEY sets (RFC 7344). If remove is true, each set
// instead has the one record that asks the parent to delete the DS (RFC 8078 §4).
func (d *DNSSEC) ForParent() (keys []DNSKEY, remove bool) {
	switch {
	case d.Phase == RemovingDS || d.Phase == Unsigning:
		// The parent would also delete the DS of the provider that the zone has moved to.
		return nil, !d.Leaving()
	case d.Phase == Publishing || len(d.ProviderKeys) > 0:
		// A CDS set without the other provider's key would ask the parent to drop its DS.
		return nil, false
	}
	for _, k := range d.Keys {
		if k.Tag() == d.Active {
			keys = append(keys, k.DNSKEY)
		}
	}
	return keys, false
}

// Key is a combined signing key.
type Key struct {
	DNSKEY
	// Sealed is an armoured age file with the private key in PKCS #8 PEM.
	Sealed string `json:"sealed"`
}

// AccessKey is a TSIG key (RFC 8945) and what it may do.
type AccessKey struct {
	// Name is the key's name in DNS messages. It is unique in the zone.
	Name zone.Name `json:"name"`
	// Algorithm is hmac-sha256, hmac-sha384 or hmac-sha512.
	Algorithm string `json:"algorithm"`
	// Sealed is an armoured age file with the raw secret.
	Sealed string `json:"sealed"`
	// Created identifies the key, and is in the Lineage of every state that has or had it.
	Created Stamp `json:"created"`
	// CreatedBy is the ID of the user who added the key.
	CreatedBy string `json:"created_by,omitempty"`
	// Expires is zero if the key does not expire.
	Expires  time.Time `json:"expires,omitzero"`
	Transfer bool      `json:"transfer,omitzero"`
	Update   bool      `json:"update,omitzero"`
	// Names and Types limit updates, unless they are empty.
	Names []string `json:"names,omitempty"`
	Types []string `json:"types,omitempty"`
	// Notify lists the secondaries that get NOTIFY messages signed with this key.
	Notify []netip.AddrPort `json:"notify,omitempty"`
}

// Expired reports whether the key can no longer be used.
func (k *AccessKey) Expired(now time.Time) bool { return !k.Expires.IsZero() && !now.Before(k.Expires) }

// Challenge is the TXT value of a DNS-01 challenge. It is served beside the zone's records.
type Challenge struct {
	Name    zone.Name `json:"name"`
	Value   string    `json:"value"`
	Expires time.Time `json:"expires"` // when the control plane removes it
	// TTL is the one that an update gave, in seconds. It is nil for the built-in issuer.
	TTL *uint32 `json:"ttl,omitzero"`
}

// AccessKey returns the TSIG key with the given name, or nil.
func (s *State) AccessKey(name zone.Name) *AccessKey {
	if i := slices.IndexFunc(s.Access, func(k AccessKey) bool { return k.Name == name }); i >= 0 {
		return &s.Access[i]
	}
	return nil
}

// KeyCreated is like AccessKey, but does not return a later key of the same name.
func (s *State) KeyCreated(name zone.Name, created Stamp) *AccessKey {
	if k := s.AccessKey(name); k != nil && k.Created == created {
		return k
	}
	return nil
}

// Transferred reports whether a key allows transfers.
func (s *State) Transferred() bool {
	return slices.ContainsFunc(s.Access, func(k AccessKey) bool { return k.Transfer })
}

// Secondaries returns the addresses that get NOTIFY messages, in order.
func (s *State) Secondaries() (all []netip.AddrPort) {
	for _, k := range s.Access {
		all = append(all, k.Notify...)
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return slices.Compact(all)
}

// SealedSecrets returns pointers to the encrypted signing keys and TSIG secrets.
func (s *State) SealedSecrets() iter.Seq[*string] {
	return func(yield func(*string) bool) {
		for i := range s.DNSSEC.Keys {
			if !yield(&s.DNSSEC.Keys[i].Sealed) {
				return
			}
		}
		for i := range s.Access {
			if !yield(&s.Access[i].Sealed) {
				return
			}
		}
	}
}
