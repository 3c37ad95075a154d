package barriertest

import (
	"fmt"
	"slices"

	"github.com/guardyn-edge/guardyn/barrier"
)

// invariants returns the protocol violations that are visible in a single row.
func invariants(row barrier.Row) []string {
	var broken []string
	must := func(holds bool, format string, args ...any) {
		if !holds {
			broken = append(broken, fmt.Sprintf(format, args...))
		}
	}
	must(slices.IsSorted(row.Roster.Members), "the roster is not sorted")
	must(!row.Now.IsZero(), "the row has no time")
	ro := row.Rollout
	if ro == nil {
		must(len(row.Seats) == 0, "%d seats without a rollout", len(row.Seats))
		must(row.Committed.Generation == 0 && row.Generation == 0, "a generation without a rollout")
		return broken
	}
	must(ro.Generation == row.Generation, "the newest rollout's generation is %d, the head's %d", ro.Generation, row.Generation)
	must(len(row.Seats) == ro.EpochSize, "%d seats, and the epoch has %d", len(row.Seats), ro.EpochSize)
	must(slices.IsSortedFunc(row.Seats, func(a, b barrier.Seat) int {
		if a.Member < b.Member {
			return -1
		}
		return 1
	}), "the seats are unsorted or contain a duplicate")
	if ro.Voting() {
		must(row.Roster.Revision == ro.RosterRevision, "the roster changed, but the rollout is still %s", ro.State)
	}
	if p := row.Previous; p != nil {
		must(p.Generation < ro.Generation, "the previous rollout has generation %d", p.Generation)
		must(p.State == barrier.Aborted || p.State == barrier.Confirmed || p.State == barrier.Reverted || p.State == barrier.Committed,
			"a rollout was proposed while the previous one was %s", p.State)
	}
	decided := ro.State == barrier.Confirmed || ro.State == barrier.Committed && ro.Window == 0
	if decided {
		must(row.Committed == ro.Pointer(), "the committed pointer is %v", row.Committed)
	} else {
		must(row.Committed.Generation < ro.Generation, "the committed pointer is %v, and the rollout is %s", row.Committed, ro.State)
	}
	committed := decided || ro.OnTrial() || ro.State == barrier.Reverted
	must(committed != ro.CommittedAt.IsZero(), "%s, and committed at %v", ro.State, ro.CommittedAt)
	if !committed {
		return broken
	}
	must(!ro.CommittedAt.After(ro.Deadline), "committed after the deadline")
	if ro.Window > 0 {
		must(ro.ConfirmDeadline.Equal(ro.CommittedAt.Add(ro.Window)), "the confirm deadline is not the commit time plus the window")
	} else {
		must(ro.ConfirmDeadline.IsZero(), "a confirm deadline without a window")
	}
	for _, s := range row.Seats {
		b := s.Ballot
		must(b.Vote == barrier.Acked, "committed although %s's vote is %q", s.Member, b.Vote)
		must(!b.VotedAt.After(ro.Deadline), "committed although %s voted after the deadline", s.Member)
		must(b.BuildDigest == row.Seats[0].Ballot.BuildDigest, "committed although %s has a different build digest", s.Member)
		if ro.State != barrier.Confirmed {
			continue
		}
		must(b.Withdrawn == "", "confirmed although %s has withdrawn", s.Member)
		must(!b.RenewedAt.IsZero() && ro.DecidedAt.Sub(b.RenewedAt) <= ro.EvidenceTTL, "confirmed although %s's evidence had expired", s.Member)
		must(!b.ConvergedSince.IsZero() && ro.DecidedAt.Sub(b.ConvergedSince) >= ro.Soak, "confirmed before %s completed the soak", s.Member)
		must(b.RenewedAt.Sub(b.ConvergedSince) >= ro.Soak, "confirmed, but %s did not renew its evidence after the soak", s.Member)
	}
	switch {
	case ro.State == barrier.Confirmed:
		must(!ro.DecidedAt.After(ro.ConfirmDeadline), "confirmed after the confirm deadline")
	case ro.Resolution().Reason == barrier.ReasonDeadman:
		must(ro.DecidedAt.After(ro.RevertDue()), "a member reverted before the grace period ended")
	}
	return broken
}
