package dynamo

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Claim makes t the only token allowed to decide.
func (s *Store) Claim(ctx context.Context, t barrier.Token) error {
	_, err := s.changeHead(ctx, "claim", nil, func(h barrier.Head, _ time.Time, _ string) (barrier.Head, []action, error) {
		next, err := h.WithClaim(t)
		return next, nil, err
	})
	return err
}

// Commit implements barrier.Decider.
//
// It reads the votes first, then writes with the head's Revision as the only condition. This is
// safe because every write that could invalidate the decision also increases the Revision, in the
// same transaction:
//
//   - another decision, claim or proposal
//   - a roster change
//   - a Join by a member of the open rollout, which invalidates its vote
//   - a Withdraw, which removes evidence
//
// A concurrent Ack or Converge can only support the decision, and an Ack cannot become a Nack.
//
// Deadlines and evidence are checked against the local clock with a margin of ClockSkew plus
// RequestTimeout. The margin covers both the error in other processes' timestamps and the duration
// of the write.
func (s *Store) Commit(ctx context.Context, r barrier.Ref, t barrier.Token) error {
	var (
		seats  []barrier.Seat
		roster barrier.Roster
	)
	load := func(ctx context.Context, h storedHead) error {
		return together(
			func() (err error) { roster, err = s.roster(ctx); return err },
			func() (err error) { seats, err = s.seats(ctx, h.Rollout); return err },
		)
	}
	_, err := s.changeHead(ctx, "commit", load, func(h barrier.Head, now time.Time, _ string) (barrier.Head, []action, error) {
		next, err := h.Commit(r, t, seats, roster.Revision, now, s.margin())
		return next, nil, err
	})
	return err
}

// Abort cancels a rollout that has not committed.
func (s *Store) Abort(ctx context.Context, r barrier.Ref, by barrier.Authority, reason string) error {
	_, err := s.changeHead(ctx, "abort", nil, func(h barrier.Head, now time.Time, _ string) (barrier.Head, []action, error) {
		next, err := h.Abort(r, by, reason, now)
		return next, nil, err
	})
	return err
}

// Confirm makes a trial final. See [Store.Commit] for why checking only the head's Revision is
// safe.
func (s *Store) Confirm(ctx context.Context, r barrier.Ref, t barrier.Token) error {
	var seats []barrier.Seat
	load := func(ctx context.Context, h storedHead) (err error) {
		seats, err = s.seats(ctx, h.Rollout)
		return err
	}
	_, err := s.changeHead(ctx, "confirm", load, func(h barrier.Head, now time.Time, _ string) (barrier.Head, []action, error) {
		next, err := h.Confirm(r, t, seats, now, s.margin())
		return next, nil, err
	})
	return err
}

// Revert undoes a trial.
func (s *Store) Revert(ctx context.Context, r barrier.Ref, by barrier.Authority, reason string) error {
	var seat *barrier.Seat
	load := func(ctx context.Context, h storedHead) error {
		seat = nil
		if by.Member == "" || barrier.CheckMember(by.Member, "any") != nil {
			return nil
		}
		stored, seated, err := s.seat(ctx, h, by.Member)
		if seated {
			seat = &stored.Seat
		}
		return err
	}
	_, err := s.changeHead(ctx, "revert", load, func(h barrier.Head, now time.Time, _ string) (barrier.Head, []action, error) {
		next, err := h.Revert(r, by, seat, reason, now)
		return next, nil, err
	})
	return err
}
