package nodeproto

import "time"

// MaxOriginsDown limits Pools.Down so that an acknowledgement fits in 64 KiB, even with the longest
// names and errors.
const MaxOriginsDown = 96

// Reasons why an origin is out of service.
const (
	OriginUnhealthy = "unhealthy" // failed its health checks
	OriginEjected   = "ejected"   // temporarily removed after failed requests
)

// Pools is a node's origin health report. It lists only the origins that are out of service.
type Pools struct {
	Checked int          `json:"checked"` // number of health-checked origins
	Down    []OriginDown `json:"down"`    // sorted by zone, pool and name; at most MaxOriginsDown
	Omitted int          `json:"omitted,omitzero"`
}

// OriginDown is an origin that a node has taken out of service.
type OriginDown struct {
	Zone   string    `json:"zone"` // zone ID
	Pool   string    `json:"pool"`
	Origin string    `json:"origin"`
	State  string    `json:"state"`
	Since  time.Time `json:"since"`
	Error  string    `json:"error,omitempty"` // most recent error, at most 200 bytes
}
