package client

import "time"

// PoolStatus summarizes the health of a pool's origins from each node's latest acknowledgement.
type PoolStatus struct {
	Zone string `json:"zone"`
	Pool string `json:"pool"`
	// Nodes counts the nodes that report pool health, and Unknown counts the rest.
	Nodes   int            `json:"nodes"`
	Unknown int            `json:"unknown"`
	Origins []OriginStatus `json:"origins"`

	Retiring []OriginStatus `json:"retiring,omitempty" doc:"The live origins that the saved pool lacks or gives another address."`
	Deleted  bool           `json:"deleted,omitzero" doc:"The pool is live, but no longer saved."`

	Overdue        int `json:"overdue,omitzero" doc:"The number of nodes on which health checks of the pool are waiting for a slot, so that its health may be out of date."`
	OverdueUnknown int `json:"overdue_unknown,omitzero" doc:"The number of nodes that have too many pools with overdue checks to list them all."`
}

// OriginStatus is the health of one origin. Serving counts the nodes that send it traffic.
// Unhealthy and Ejected count the nodes that have taken it out of service.
type OriginStatus struct {
	Name      string    `json:"name"`
	Address   string    `json:"address"`
	Enabled   bool      `json:"enabled"`
	Serving   int       `json:"serving"`
	Unhealthy int       `json:"unhealthy"`
	Ejected   int       `json:"ejected"`
	Since     time.Time `json:"since,omitzero"`    // when the origin went down
	Error     string    `json:"error,omitempty"`   // most recent error
	DownOn    []string  `json:"down_on,omitempty"` // node names; operators only

	Failing     int    `json:"failing,omitzero" doc:"The number of nodes that keep the origin in service although its latest requests failed. They do not count as serving."`
	Unpublished bool   `json:"unpublished,omitzero" doc:"The origin is enabled, but the live version lacks it, disables it or gives it another address. Its counts are then zero."`
	Pending     string `json:"pending,omitempty" doc:"The unpublished edit that will take this live origin out of service: disable, address or remove."`
}
