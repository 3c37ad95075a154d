package model

import "sync/atomic"

// Counters counts the work of one control plane process, for its metrics.
type Counters struct {
	Polls, Answered, Ahead, Acks, Rejections atomic.Uint64
	Coded, CodedSaved                        atomic.Uint64
	Builds, BuildNanos, Applies, Failures    atomic.Uint64
	Rollbacks, RollbackFailures, Proposals   atomic.Uint64
	Purges, PurgeAnswers                     atomic.Uint64
}
