package host

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/bridge"
)

// slowVote is how long a vote may wait for a member before that degrades health.
const slowVote = 10 * time.Second

// ErrNoRollout is returned by Abort if no rollout is open.
var ErrNoRollout = errors.New("no rollout is in progress")

// progress is what the whole row shows of the newest rollout. A member's own view lacks the others.
type progress struct {
	generation uint64
	state      barrier.State
	reason     string
	waitingFor []string
	overdue    bool     // the vote has lasted at least slowVote
	notes      []string // from the members' health reports
	undo       bool
}

func progressOf(row barrier.Row) progress {
	if row.Rollout == nil {
		return progress{}
	}
	ro := *row.Rollout
	p := progress{generation: ro.Generation, state: ro.State, reason: ro.Reason, undo: markOf(ro.Proposer) != ""}
	if ro.State == barrier.Proposed {
		ro.State = barrier.Staging // votes count before a coordinator has claimed the rollout
	}
	row.Rollout = &ro
	for _, m := range barrier.Decide(row, barrier.Term{Token: row.Claim}).Waiting {
		p.waitingFor = append(p.waitingFor, string(m))
	}
	p.overdue = ro.Voting() && len(p.waitingFor) > 0 && row.Now.Sub(ro.ProposedAt) >= slowVote
	for _, seat := range row.Seats {
		// A member that has withdrawn has given a newer report as its reason.
		if note := seat.Ballot.Detail; note != "" && seat.Ballot.Withdrawn == "" {
			p.notes = append(p.notes, fmt.Sprintf("%s: %s", seat.Member, note))
		}
	}
	return p
}

// followRollout reads the row while a rollout is open, and once after it has ended.
func (h *Host) followRollout(ctx context.Context, c *cohort) {
	own, known := c.member.Status(), h.watched.progress()
	upToDate := known.generation == own.Generation && known.state == own.State && len(known.waitingFor) == 0
	if upToDate || own.Stale {
		return
	}
	call, cancel := context.WithTimeout(ctx, h.cfg.Rollouts.callTimeout())
	defer cancel()
	_, _ = h.watched.Current(call) // it records the row, and Status reports a store that does not respond
}

// addTo completes a status whose rollout is the same.
func (p progress) addTo(s *Status) {
	r := s.Rollout
	if r.State == barrier.Confirmed || r.ConfirmPending {
		lastNotesRead := p.generation == r.Generation && p.state == barrier.Confirmed
		s.Findings = bridge.Findings{Pending: !lastNotesRead && !r.Stale}
	}
	if p.generation != r.Generation {
		return
	}
	r.Reason, s.Notes = p.reason, p.notes
	voting := r.State == barrier.Proposed || r.State == barrier.Staging
	if !r.Stale && (voting || r.State == p.state) {
		s.WaitingFor = p.waitingFor
	}
	if !voting || r.Stale {
		return
	}
	s.Advice = "check that each is running, or run gdn bridge abort"
	if p.undo { // an abort would keep the mistake, and a member that starts ends the vote
		s.Advice = "an undo needs every vote: start each with its --member-id on any machine and run gdn bridge undo again, " +
			"or replace the cohort with one that omits it"
	}
	if p.overdue {
		s.Degraded = append(s.Degraded, fmt.Sprintf("the rollout of version %d waits for %s; %s", r.Version, strings.Join(p.waitingFor, ", "), s.Advice))
	}
}

func storeUnreadable(err error) error {
	return fmt.Errorf("nothing was changed, because the rollout store cannot be read: %w; try again when it is back", err)
}

// Abort ends the open rollout, so that every member runs the previous document. It aborts a vote and
// reverts a trial. reason may be empty.
func (h *Host) Abort(ctx context.Context, reason string) (barrier.Outcome, error) {
	r := h.cfg.Rollouts
	if r == nil {
		return barrier.Outcome{}, ErrNoRollout
	}
	call, cancel := context.WithTimeout(ctx, 5*r.callTimeout())
	defer cancel()
	if reason == "" {
		reason = "ended by an operator"
	}
	for {
		row, err := r.Store.Current(call)
		if err != nil {
			return barrier.Outcome{}, storeUnreadable(err)
		}
		ro := row.Rollout
		if ro == nil || !ro.Open() {
			return barrier.Outcome{}, ErrNoRollout
		}
		ended, err := h.end(call, *ro, h.cfg.Process.MemberID, reason)
		if !errors.Is(err, barrier.ErrDecided) { // otherwise the vote may just have become a trial
			return ended, err
		}
	}
}

// end aborts a vote or reverts a trial on behalf of an operator.
func (h *Host) end(ctx context.Context, ro barrier.Rollout, through, reason string) (barrier.Outcome, error) {
	r := h.cfg.Rollouts
	call, cancel := context.WithTimeout(ctx, 5*r.callTimeout())
	defer cancel()
	end, state := r.Store.Abort, barrier.Aborted
	if ro.OnTrial() {
		end, state = r.Store.Revert, barrier.Reverted
	}
	if err := end(call, ro.Ref, barrier.ByOperator("through "+through), reason); err != nil {
		return barrier.Outcome{}, fmt.Errorf("end the rollout of version %d: %w", ro.Version, err)
	}
	return barrier.Outcome{Ref: ro.Ref, Digest: ro.Digest, Version: ro.Version, State: state, Reason: reason}, nil
}
