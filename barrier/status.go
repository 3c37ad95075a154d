package barrier

import "time"

// Status describes a member's state for health pages and metrics.
type Status struct {
	Member MemberID `json:"member"`
	Boot   BootID   `json:"boot"`

	// The next fields describe the newest rollout that the member has seen.
	Generation uint64 `json:"generation"`
	Version    uint64 `json:"version"`
	State      State  `json:"state"`
	InEpoch    bool   `json:"in_epoch"`
	Epoch      int    `json:"epoch"` // number of members in the rollout
	Acked      bool   `json:"acked"`
	Nacked     bool   `json:"nacked"`
	Converged  bool   `json:"converged"` // the store holds this member's evidence

	Running        Pointer `json:"running"`
	Confirmed      Pointer `json:"confirmed"`       // the artefact to run at startup
	Applied        bool    `json:"applied"`         // running the committed artefact
	ConfirmPending bool    `json:"confirm_pending"` // running a trial
	TakenBack      string  `json:"taken_back,omitzero"`
	Flaps          uint64  `json:"flaps"`
	Diverged       string  `json:"diverged,omitzero"` // why local state conflicts with the store

	// Observed is the time of the last successful store read, on the member's monotonic clock.
	// Observation is its age. Stale is set when the age exceeds three poll intervals.
	// Despite their JSON names, encoding/json writes both durations in nanoseconds.
	Observed    time.Duration `json:"observed_ms"`
	Observation time.Duration `json:"observation_age_ms"`
	Stale       bool          `json:"stale"`
	Superseded  bool          `json:"superseded"`

	TerminalGeneration uint64 `json:"terminal_generation,omitzero"` // failed MaxAttempts times
	TerminalReason     string `json:"terminal_reason,omitzero"`
	Waiting            string `json:"waiting,omitzero"` // why the member is waiting
}

// Status returns the member's state after its last action. Observation and Stale are computed at
// the time of the call.
func (m *Member) Status() Status {
	m.mu.Lock()
	s, idle := m.status, m.idle
	m.mu.Unlock()
	s.Observation = m.o.Clock() - s.Observed
	poll := m.o.Timing.Poll
	if idle {
		poll = max(poll, m.o.IdlePoll)
	}
	s.Stale = s.Observation > 3*poll
	return s
}

// Idle reports whether, for a minute, every read has succeeded and shown the same row without an open
// rollout, and the member has had nothing to do. It is safe for concurrent use.
func (m *Member) Idle() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.idle
}

func (m *Member) publish(waiting string) {
	l, mem, v := m.sit.Local, m.sit.Memory, m.last
	s := Status{
		Member: m.o.ID, Boot: m.o.Boot, Running: l.Running, Confirmed: mem.Confirmed, Flaps: mem.Flaps,
		Applied:        !v.Committed.IsZero() && l.Running == v.Committed,
		ConfirmPending: m.sit.running(), Observed: m.seen, Superseded: l.Superseded, Waiting: waiting,
	}
	if t := mem.Trial; t != nil {
		s.TakenBack = string(t.TakenBack)
	}
	if ro := v.Rollout; ro != nil {
		s.Generation, s.Version, s.State, s.InEpoch, s.Epoch = ro.Generation, ro.Version, ro.State, v.InEpoch, ro.EpochSize
		if v.Ballot.Boot == m.o.Boot {
			s.Acked, s.Nacked = v.Ballot.Vote == Acked, v.Ballot.Vote == Nacked
			s.Converged = !v.Ballot.ConvergedSince.IsZero()
		}
	}
	if m.sit.View != nil {
		s.Diverged = m.sit.diverged()
	}
	if f := l.Failure; f.Terminal {
		s.TerminalGeneration, s.TerminalReason = f.Pointer.Generation, f.Reason
	}
	m.mu.Lock()
	m.status = s
	m.idle = m.seen-m.active >= idleAfter
	m.mu.Unlock()
}
