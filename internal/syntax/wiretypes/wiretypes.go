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
