package dynamo

import (
	"context"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// Join registers boot as the member's current process. Its transaction always checks the head.
// Otherwise a Propose between the read and the write would let a process vote on a rollout proposed
// before it joined.
func (s *Store) Join(ctx context.Context, m barrier.MemberID, boot barrier.BootID, incarnation uint64) (barrier.Registration, error) {
	if err := barrier.CheckMember(m, boot); err != nil {
		return barrier.Registration{}, err
	}
	var joined barrier.Registration
	err := s.repeat(ctx, "join", func(ctx context.Context, nonce string) error {
		h, err := s.head(ctx)
		if err != nil {
			return err
		}
		seat, seated, err := s.seat(ctx, h, m)
		if err != nil {
			return s.ifStill(ctx, h, err)
		}
		joined = seat.Registration
		if seat.registrationNonce == nonce {
			return nil
		}
		next, registration, err := h.Join(seat.Registration, seated, boot, incarnation)
		if err != nil || registration == seat.Registration {
			return err
		}
		joined = registration
		actions := []action{put(s.registrationItem(m, registration, nonce), unchanged(seat.registrationNonce))}
		if next.Revision == h.Revision {
			actions = append(actions, checkThat(s.key(sortHead), h.unchanged()))
		} else {
			it, err := s.headItem(next, nonce)
			if err != nil {
				return err
			}
			actions = append(actions, put(it, h.unchanged()))
		}
		limited, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
		defer cancel()
		return s.write(limited, actions...)
	})
	if err != nil {
		return barrier.Registration{}, err
	}
	return joined, nil
}

// Ack votes for the rollout. The vote may be stored just after a concurrent decision, which it does
// not affect.
func (s *Store) Ack(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, buildDigest string) error {
	return s.changeBallot(ctx, "ack", m, boot, func(h barrier.Head, seat *barrier.Seat, now time.Time) (barrier.Ballot, error) {
		return h.Ack(r, seat, boot, buildDigest, now)
	})
}

// Nack votes against the rollout. Like Ack, it may be stored just after a concurrent decision.
func (s *Store) Nack(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, reason string) error {
	return s.changeBallot(ctx, "nack", m, boot, func(h barrier.Head, seat *barrier.Seat, now time.Time) (barrier.Ballot, error) {
		return h.Nack(r, seat, boot, reason, now)
	})
}

// Converge records or renews evidence. Like Ack, it may be stored just after a concurrent decision.
func (s *Store) Converge(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, detail string) error {
	return s.changeBallot(ctx, "converge", m, boot, func(h barrier.Head, seat *barrier.Seat, now time.Time) (barrier.Ballot, error) {
		return h.Converge(r, seat, boot, detail, now)
	})
}

// changeBallot writes the ballot that decide returns, provided that m's ballot and registered
// process are unchanged.
//
// The write does not check the head, to avoid contention between members. A vote can therefore be
// stored after a decision. That is harmless: ballots are keyed by rollout, votes never change, and
// decisions use only votes read under an unchanged head. To a reader, the vote appears to have been
// cast just before the decision.
func (s *Store) changeBallot(ctx context.Context, what string, m barrier.MemberID, boot barrier.BootID,
	decide func(barrier.Head, *barrier.Seat, time.Time) (barrier.Ballot, error),
) error {
	if err := barrier.CheckMember(m, boot); err != nil {
		return err
	}
	return s.repeat(ctx, what, func(ctx context.Context, nonce string) error {
		h, err := s.head(ctx)
		if err != nil {
			return err
		}
		stored, seated, err := s.seat(ctx, h, m)
		if err != nil {
			return s.ifStill(ctx, h, err)
		}
		if stored.ballotNonce == nonce {
			return nil
		}
		seat := &stored.Seat
		if !seated {
			seat = nil
		}
		now := s.now()
		limited, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
		defer cancel()
		ballot, err := decide(h.Head, seat, now)
		if err != nil {
			return s.ifStill(ctx, h, err)
		}
		if ballot == stored.Ballot {
			return nil
		}
		it, err := s.ballotItem(h.Rollout.Ref, m, ballot, nonce)
		if err != nil {
			return err
		}
		return s.write(limited, put(it, unchanged(stored.ballotNonce)), s.registered(m, boot))
	})
}

// registered returns a check that boot is still m's current process.
func (s *Store) registered(m barrier.MemberID, boot barrier.BootID) action {
	return checkThat(s.key(registrationSort(m)), ifEqual(attrBoot, text(string(boot))))
}

// Withdraw reports that the trial failed on m. It updates the head in the same transaction so that
// a concurrent Confirm fails.
func (s *Store) Withdraw(ctx context.Context, r barrier.Ref, m barrier.MemberID, boot barrier.BootID, reason string) error {
	if err := barrier.CheckMember(m, boot); err != nil {
		return err
	}
	var (
		stored storedSeat
		seated bool
	)
	load := func(ctx context.Context, h storedHead) (err error) {
		stored, seated, err = s.seat(ctx, h, m)
		return err
	}
	_, err := s.changeHead(ctx, "withdraw", load, func(h barrier.Head, now time.Time, nonce string) (barrier.Head, []action, error) {
		seat := &stored.Seat
		if !seated {
			seat = nil
		}
		next, ballot, err := h.Withdraw(r, seat, boot, reason, now)
		if err != nil || next.Revision == h.Revision {
			return next, nil, err
		}
		it, err := s.ballotItem(r, m, ballot, nonce)
		if err != nil {
			return h, nil, err
		}
		return next, []action{put(it, unchanged(stored.ballotNonce)), s.registered(m, boot)}, nil
	})
	return err
}
