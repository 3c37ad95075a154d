package model

import "time"

// Limits on requests.
const (
	// MaxPage and DefaultPage are the maximum and default page sizes.
	MaxPage     = 1000
	DefaultPage = 100
	// MaxImport is the maximum size in bytes of an imported zone file.
	MaxImport = 64 << 20
	// MaxMessage is the maximum length in bytes of an apply message.
	MaxMessage = 1000
	// MaxIdempotencyKey is the maximum length in bytes of an idempotency key. The newest MaxReplays
	// results are retained for up to ReplayAge.
	MaxIdempotencyKey = 128
	ReplayAge         = 24 * time.Hour
	MaxReplays        = 10_000
)

// FlushTimeout is the timeout for a final write after the work's context is cancelled.
const FlushTimeout = 5 * time.Second
