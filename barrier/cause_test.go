package barrier_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

// endRollout applies the coordinator's decision with a reason whose wording says nothing.
func endRollout(t *testing.T, row barrier.Row) barrier.Rollout {
	t.Helper()
	d := barrier.Decide(row, barrier.Term{Token: claim})
	by := barrier.ByClaim(claim).WithCause(d.Cause)
	h, err := row.Abort(d.Ref, by, "reworded", row.Now)
	if d.Verb == barrier.Revert {
		h, err = row.Revert(d.Ref, by, nil, "reworded", row.Now)
	}
	if err != nil {
		t.Fatal(err)
	}
	return *h.Rollout
}

func TestReasonCodesIgnoreWording(t *testing.T) {
	row := func(state string, now time.Time, b ...func(*barrier.Seat)) barrier.Row {
		return barrier.Row{Head: head(state), Roster: roster, Now: now, Seats: seats(seat("a", acked), seat("b", b...))}
	}
	newRoster, incomplete := row(staging, start), row(staging, start)
	newRoster.Roster.Revision++
	incomplete.Seats = incomplete.Seats[:1]
	for want, rows := range map[string][]barrier.Row{
		"nack":      {row(staging, start, nacked)},
		"deadline":  {row(staging, deadline.Add(1)), row(trial, confirm.Add(1), acked)},
		"restarted": {row(staging, start, acked, restarted), row(trial, decided, acked, restarted)},
		"build":     {row(staging, start, acked, func(s *barrier.Seat) { s.Ballot.BuildDigest = "other" })},
		"failed":    {row(trial, decided, withdrawn)},
		"roster":    {newRoster},
		"other":     {incomplete},
	} {
		for _, row := range rows {
			if got := endRollout(t, row).Resolution(); got.Reason != want {
				t.Errorf("Resolution() = %+v, want %s", got, want)
			}
		}
	}
}

func TestRestartedInAFullCohort(t *testing.T) {
	row := barrier.Row{Head: head(trial), Now: decided}
	row.Rollout.EpochSize = barrier.MaxMembers
	var want []barrier.MemberID
	for i := range barrier.MaxMembers {
		s := seat(fmt.Sprintf("m%04d", i), acked)
		if i%3 == 0 {
			restarted(s)
			want = append(want, s.Member)
		}
		row.Seats = append(row.Seats, *s)
	}
	if got := row.Rollout.Restarted(row.Seats); !slices.Equal(got, want) {
		t.Errorf("during the trial: %v, want %v", got, want)
	}
	ro := endRollout(t, row)
	restarted(&row.Seats[1]) // after the decision
	if got := ro.Restarted(row.Seats); !slices.Equal(got, want) {
		t.Errorf("after the revert: %v, want %v", got, want)
	}
}

func TestRestartedWithoutACause(t *testing.T) {
	all := seats(seat("a", acked, restarted), seat("aa", acked, restarted))
	for _, tt := range []struct {
		by, reason string
		want       []barrier.MemberID
	}{
		{"coordinator 1", "failed on aa: restarted in the window; not converged: a", []barrier.MemberID{"aa"}},
		{"coordinator 1", "failed on aa: origin a: restarted in the window", nil},
		{"operator admin", "a: restarted in the window", nil},
	} {
		ro := barrier.Rollout{State: barrier.Reverted, DecidedBy: tt.by, Reason: tt.reason}
		if got := ro.Restarted(all); !slices.Equal(got, tt.want) {
			t.Errorf("%q by %s: %v, want %v", tt.reason, tt.by, got, tt.want)
		}
	}
}

func TestInvalidCause(t *testing.T) {
	for _, by := range []barrier.Authority{
		barrier.ByOperator("admin").WithCause(barrier.ReasonNack),
		barrier.ByClaim(claim).WithCause("two words"),
		barrier.ByClaim(claim).WithCause(barrier.Cause("restarted:" + strings.Repeat("f", barrier.MaxReasonBytes))),
	} {
		if _, err := head(staging).Abort(ref, by, "", start); !errors.Is(err, barrier.ErrInvalid) {
			t.Errorf("cause %.20q by %v: %v, want ErrInvalid", by.Cause, by, err)
		}
	}
}
