// Package wiretypes holds the types that both the node protocol and the user API send. It has no
// dependencies, which keeps the Go client small.
package wiretypes

// KeyID is the first 16 hex characters of BLAKE3-256 of the 32-byte public key.
type KeyID string

// AckError describes why a node rejected a configuration.
type AckError struct {
	Code    string `json:"code"` // a seal.Refusal code, compile_failed, disk_failed or boot_fell_back
	Message string `json:"message"`
	Version uint64 `json:"version,omitzero"` // version claimed by the rejected envelope
}

// FailedHosts lists the TLS hosts of the served snapshot that a node could not load.
type FailedHosts struct {
	Hosts []FailedHost `json:"hosts"`
	// OmittedZones counts the zones that have a failed host but no entry in Hosts.
	OmittedZones int `json:"omitted_zones,omitzero"`
}

// FailedHost is a TLS host that a node could not load.
type FailedHost struct {
	Zone    string `json:"zone"` // zone ID
	Host    string `json:"host"`
	Message string `json:"message"`
	Pool    string `json:"pool,omitempty" doc:"The pool, if its client certificate failed. The host is then the zone's name."`
}

// Title names the object that failed, as in "TLS host www.example.com".
func (h FailedHost) Title() string {
	if h.Pool != "" {
		return "pool " + h.Pool + " of " + h.Host
	}
	return "TLS host " + h.Host
}

// Hold describes what a held node serves: Follows, without the edits between Before and After.
type Hold struct {
	Follows      HoldPoint  `json:"follows" doc:"The version that the node serves, apart from the held-back edits."`
	Before       HoldPoint  `json:"before" doc:"The version before the held-back edits."`
	After        HoldPoint  `json:"after" doc:"The version with the held-back edits."`
	Zones        []HeldZone `json:"zones" doc:"The zones with held-back edits, starting with those that are behind."`
	OmittedZones int        `json:"omitted_zones,omitzero" doc:"The number of such zones that are not listed."`
}

// HoldPoint identifies an activation in a Hold.
type HoldPoint struct {
	Version    uint64 `json:"version" doc:"The activated version."`
	Epoch      uint64 `json:"epoch" doc:"The epoch of the activation."`
	Generation uint64 `json:"generation" doc:"The generation of the activation."`
}

// HeldZone is a zone with held-back edits.
type HeldZone struct {
	Name        string    `json:"name" doc:"The zone's name."`
	StaysAt     HoldPoint `json:"stays_at,omitzero" doc:"The last version that the zone has followed, if it is behind."`
	Unprotected bool      `json:"unprotected,omitzero" doc:"Whether the zone may lack a protection of a later version."`
	Closed      bool      `json:"closed,omitzero" doc:"Whether some of its sites get status 503 instead of losing a protection."`
}
