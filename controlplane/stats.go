package controlplane

import (
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Stats holds counters since process start, and current gauges.
type Stats struct {
	Polls            uint64 // total polls
	PollsAnswered    uint64 // polls that returned an artefact
	PollsCoded       uint64 // polls that returned a delta
	CodedSaved       uint64 // bytes saved by deltas
	PollsAhead       uint64 // polls from nodes that are ahead
	LongPolls        int64  // polls currently waiting
	Acks             uint64 // valid acknowledgements
	NodeRejections   uint64 // acks that report an error
	Builds           uint64
	BuildSeconds     float64
	Applies          uint64 // applies published directly
	ApplyFailures    uint64
	Rollbacks        uint64 // rollbacks published directly
	RollbackFailures uint64
	LiveVersion      uint64
	LiveGeneration   uint64

	Purges        uint64 // purges created
	PurgeAnswers  uint64 // purge statements sent to nodes
	PurgeSequence uint64 // newest purge from any process, or 0

	Proposals uint64 // rollouts proposed
	// Resolved counts the rollout outcomes decided in this process's transactions.
	Resolved map[barrier.Resolution]uint64
	// Rollout is the newest rollout, or nil before the first one.
	Rollout *barrier.Rollout
}

// Stats returns the current counters. They are not read atomically as a group.
func (p *Plane) Stats() Stats {
	c, state := &p.count, p.live.State
	st := Stats{
		Polls: c.Polls.Load(), PollsAnswered: c.Answered.Load(), PollsAhead: c.Ahead.Load(),
		PollsCoded: c.Coded.Load(), CodedSaved: c.CodedSaved.Load(),
		LongPolls: p.live.Waiters.Count(), Acks: c.Acks.Load(), NodeRejections: c.Rejections.Load(),
		Builds: c.Builds.Load(), BuildSeconds: time.Duration(c.BuildNanos.Load()).Seconds(),
		Applies: c.Applies.Load(), ApplyFailures: c.Failures.Load(),
		Rollbacks: c.Rollbacks.Load(), RollbackFailures: c.RollbackFailures.Load(),
		Purges: c.Purges.Load(), PurgeAnswers: c.PurgeAnswers.Load(), PurgeSequence: p.fleet.PurgeLog.Sequence(),
		Proposals: c.Proposals.Load(), Resolved: state.Outcomes.Counts(),
	}
	if t := state.Trial(); t != nil && t.Rollout.ID != "" {
		ro := t.Rollout
		st.Rollout = &ro
	}
	if l := state.Loaded(); l != nil {
		st.LiveVersion, st.LiveGeneration = l.Version, l.Generation
	}
	return st
}
