package client

import "time"

// NewPurge is a request to purge cached responses. Kind is url, prefix, tag or all. A prefix is a
// host and the start of a path, without a scheme.
type NewPurge struct {
	Kind   string   `json:"kind"`
	Values []string `json:"values,omitempty"` // 1 to 100 values; empty for kind all
}

// Purge is a cache purge and its progress across nodes.
type Purge struct {
	ID       string    `json:"id"`
	Sequence uint64    `json:"sequence,omitzero"` // purge log position; operators only
	Kind     string    `json:"kind"`
	Values   []string  `json:"values"` // normalized
	At       time.Time `json:"at"`
	By       string    `json:"by"`
	// Nodes counts the caching nodes expected to apply the purge, and Done those that have. Absent
	// nodes that lack it count as Silent instead.
	Nodes   int      `json:"nodes"`
	Done    int      `json:"done"`
	Silent  int      `json:"silent"`
	Waiting []string `json:"waiting,omitempty"` // up to 100 pending nodes; operators only, not in listings
	// Absent is nil if every node is present.
	Absent *Absence `json:"absent,omitzero"`
}
