package host

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/impact"
	"github.com/guardyn-edge/guardyn/bridge/source"
)

// Status describes a member's state, as served at /deephealth.
type Status struct {
	Member  string          `json:"member,omitzero"`
	Rung    Rung            `json:"rung"`
	Phase   Phase           `json:"phase"`
	Ready   bool            `json:"ready"` // a document is running and messages are accepted
	Version uint64          `json:"version"`
	Digest  document.Digest `json:"digest"` // identifies the running document
	// Degraded lists all current problems in human-readable form.
	Degraded []string `json:"degraded"`
	// Warnings lists the running document's settings that can lose, delay or duplicate messages.
	Warnings []document.Warning `json:"warnings,omitempty"`

	Source   SourceStatus           `json:"source"`
	Rollout  *RolloutStatus         `json:"rollout,omitzero"` // nil outside a cohort
	Sessions []bridge.SessionStatus `json:"sessions"`
	Routes   []bridge.RouteStatus   `json:"routes"`

	// These concern Rollout, whose type must stay comparable.
	WaitingFor []string `json:"waiting_for,omitzero"` // members whose vote or health report is outstanding
	Notes      []string `json:"notes,omitzero"`       // from the members' health reports, such as the sessions that a trial ignores
	Advice     string   `json:"advice,omitzero"`      // what to do if a vote keeps waiting

	// Findings concern the change to the running document. Those of a trial are in Notes instead.
	Findings bridge.Findings `json:"findings,omitzero"`
	// Acceptable lists the IDs of the findings that have stopped the source's document, for PutOptions.Accept.
	Acceptable []string `json:"acceptable,omitzero"`
	// HolderProblems lists the problems of the members that hold this one's standby sessions. Only
	// DeepStatus sets it.
	HolderProblems []string `json:"holder_problems,omitzero"`
}

// SourceStatus describes the source's document and the member's action on it.
type SourceStatus struct {
	Home       string          `json:"home"`
	State      source.State    `json:"state"` // empty before the first read
	Version    uint64          `json:"version"`
	Digest     document.Digest `json:"digest,omitzero"` // set if the document is valid
	Verb       string          `json:"verb"`
	Reason     string          `json:"reason,omitzero"`
	Failed     barrier.State   `json:"failed,omitzero"`      // aborted or reverted, if that is how its rollout has ended
	Pending    bool            `json:"pending"`              // valid, not running and not behind the cohort
	ObservedAt time.Time       `json:"observed_at,omitzero"` // when this was first seen
	AnsweredAt time.Time       `json:"answered_at,omitzero"` // when the source last responded
}

// RolloutStatus describes the member's state in the rollout barrier.
type RolloutStatus struct {
	Generation         uint64                  `json:"generation"`
	Version            uint64                  `json:"version"`
	State              barrier.State           `json:"state"`
	Epoch              int                     `json:"epoch"`
	InEpoch            bool                    `json:"in_epoch"`
	Acked              bool                    `json:"acked"`
	Nacked             bool                    `json:"nacked"`
	Converged          bool                    `json:"converged"`
	Applied            bool                    `json:"applied"`
	ConfirmPending     bool                    `json:"confirm_pending"`
	ObservedAt         time.Time               `json:"observed_at,omitzero"`
	ObservationAge     int64                   `json:"observation_age_ms"`
	Stale              bool                    `json:"stale"`
	TerminalGeneration uint64                  `json:"terminal_generation"`
	TerminalReason     string                  `json:"terminal_reason"`
	BaselineOutcome    barrier.BaselineOutcome `json:"baseline_outcome"`
	BaselineReason     string                  `json:"baseline_reason"`
	Running            barrier.Pointer         `json:"running"`
	Confirmed          barrier.Pointer         `json:"confirmed"`
	TakenBack          string                  `json:"taken_back,omitzero"`
	Flaps              uint64                  `json:"flaps"`
	Diverged           string                  `json:"diverged,omitzero"`
	Superseded         bool                    `json:"superseded"`
	Waiting            string                  `json:"waiting,omitzero"`

	Reason string `json:"reason,omitzero"` // why the rollout was aborted or reverted
}

// Running returns the running document, or nil if the host is idle.
func (h *Host) Running() *document.Document {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.running
}

// Status returns the member's current status without blocking.
func (h *Host) Status() Status {
	h.mu.Lock()
	s := Status{
		Member: h.cfg.Process.MemberID, Rung: h.rung, Phase: h.phase, Ready: h.phase == Active, Degraded: []string{},
		Source: SourceStatus{
			Home: h.cfg.Source.String(), State: h.seen.State, Version: h.seen.Stored.Version, Verb: string(h.seen.verb), Reason: h.seen.reason,
			ObservedAt: h.seen.At, Failed: h.seen.failed,
		},
	}
	running, doc, c, b, problem := h.running, h.seen.doc, h.cohort, h.baseline, h.problem
	withheld := h.withheld
	if running != nil {
		s.Warnings = h.warnings
	}
	h.mu.Unlock()
	s.Source.AnsweredAt = h.observer.Answered()
	if running != nil {
		s.Version, s.Digest = running.Version, running.Digest()
		s.Findings = h.findingsOn(s.Digest)
	}
	if doc != nil {
		s.Source.Digest = doc.Digest()
		s.Source.Pending = s.Source.Digest != s.Digest && s.Source.Verb != string(behind)
	}
	if problem != "" {
		s.Degraded = append(s.Degraded, problem)
	}
	if v := judgement(s.Source.Verb); s.Source.Reason != "" && s.Source.Reason != problem && v != underway && v != behind {
		s.Degraded = append(s.Degraded, "source: "+s.Source.Reason)
	}
	s.Acceptable = impact.Offered(s.Source.Reason)
	if c != nil {
		s.Rollout = h.rolloutStatus(c.member.Status(), b)
		if h.watched.emptied() && !s.Rollout.Confirmed.IsZero() {
			s.Rollout.Diverged = fmt.Sprintf("%s, but this member has confirmed %v: it is the wrong store, or "+
				"was emptied; point every member at the cohort's store, or start all of them with another --cohort",
				nothingCommitted, s.Rollout.Confirmed)
		}
		s.Degraded = append(s.Degraded, s.Rollout.degraded()...)
		h.watched.progress().addTo(&s)
	}
	r := h.cfg.Runner.Status()
	s.Sessions, s.Routes = r.Sessions, r.Routes
	if running != nil && !withheld {
		if health := converged(s.Digest, r); !health.Converged {
			s.Degraded = append(s.Degraded, health.Detail)
		}
	}
	s.Degraded = append(s.Degraded, losses(r)...)
	return s
}

// losses describes the recent losses that do not affect convergence.
func losses(s bridge.Status) (all []string) {
	for _, x := range s.Sessions {
		if x.Loss != "" {
			all = append(all, fmt.Sprintf("session %s: %s", x.ID, x.Loss))
		}
	}
	if s.Loss != "" {
		all = append(all, s.Loss)
	}
	return all
}

func (h *Host) rolloutStatus(m barrier.Status, b baseline) *RolloutStatus {
	r := &RolloutStatus{
		Generation: m.Generation, Version: m.Version, State: m.State, Epoch: m.Epoch, InEpoch: m.InEpoch, Acked: m.Acked, Nacked: m.Nacked,
		Converged: m.Converged, Applied: m.Applied, ConfirmPending: m.ConfirmPending, ObservationAge: m.Observation.Milliseconds(), Stale: m.Stale,
		TerminalGeneration: m.TerminalGeneration, TerminalReason: m.TerminalReason, BaselineOutcome: b.outcome, BaselineReason: b.reason,
		Running: m.Running, Confirmed: m.Confirmed, TakenBack: m.TakenBack, Flaps: m.Flaps, Diverged: m.Diverged, Superseded: m.Superseded, Waiting: m.Waiting,
	}
	if m.Observed != 0 {
		r.ObservedAt = h.cfg.Now().Add(-m.Observation).UTC().Truncate(time.Millisecond)
	}
	return r
}

// degraded lists the member's rollout problems.
func (r *RolloutStatus) degraded() []string {
	var all []string
	if r.Stale {
		all = append(all, "the rollout store is not responding")
	}
	if r.TerminalReason != "" {
		all = append(all, "cannot run the version that the cohort decided on: "+r.TerminalReason)
	}
	if r.Diverged != "" {
		all = append(all, r.Diverged)
	}
	if r.BaselineOutcome == barrier.BaselineFailed {
		all = append(all, "baseline: "+r.BaselineReason)
	}
	return all
}
