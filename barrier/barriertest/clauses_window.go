package barriertest

import (
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
)

var confirmClauses = []clause{
	{name: "moves the committed pointer", run: func(c *cohort) {
		ms := c.members(3)
		ro, t := c.commit(ms, window)
		c.soak(ro, ms...)
		before := c.row()
		c.ok(c.Store.Confirm(c.ctx, ro.Ref, t))
		after := c.row()
		if got := *after.Rollout; got.State != barrier.Confirmed || after.Committed != ro.Pointer() || got.DecidedBy != barrier.ByClaim(t).String() ||
			!got.CommittedAt.Equal(ro.CommittedAt) {
			c.Errorf("row: %s", show(after))
		}
		c.between(before, after.Rollout.DecidedAt, after)
	}},
	{name: "without evidence from every member returns ErrNotConverged", run: func(c *cohort) {
		ms := c.members(3)
		ro, t := c.commit(ms, window)
		for _, m := range ms {
			c.refused(barrier.ErrNotConverged, func() error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
			c.soak(ro, m)
		}
		c.ok(c.Store.Confirm(c.ctx, ro.Ref, t))
	}},
	{name: "before the soak ends returns ErrNotConverged", run: func(c *cohort) {
		ms := c.members(2)
		ro, t := c.commit(ms, window, func(p *barrier.Proposal) { p.Soak = time.Hour })
		c.converge(ro, ms...)
		c.converge(ro, ms...)
		c.refused(barrier.ErrNotConverged, func() error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
	}},
	{name: "with evidence that was not renewed after the soak returns ErrNotConverged", waits: true, run: func(c *cohort) {
		ms := c.members(2)
		c.growing(func(d time.Duration) bool {
			ro, t := c.commit(ms, window, func(p *barrier.Proposal) { p.Soak = (d / 10).Truncate(time.Millisecond) })
			c.converge(ro, ms[0])
			c.soak(ro, ms[1])
			if c.ballot(ms[0]).Soaked(ro.Soak) {
				// A repeated request renewed the evidence. Try again with a longer soak.
				c.ok(c.Store.Revert(c.ctx, ro.Ref, barrier.ByClaim(t), "next"))
				return false
			}
			c.refused(barrier.ErrNotConverged, func() error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
			c.converge(ro, ms[0])
			c.ok(c.Store.Confirm(c.ctx, ro.Ref, t))
			return true
		})
	}},
	{name: "with expired evidence returns ErrNotConverged", waits: true, run: func(c *cohort) {
		ms := c.members(2)
		c.growing(func(d time.Duration) bool {
			ro, t := c.commit(ms, window, func(p *barrier.Proposal) { p.EvidenceTTL = (d * 3 / 4).Truncate(time.Millisecond) })
			c.soak(ro, ms...)
			c.past(c.row().Now.Add(ro.EvidenceTTL))
			c.refused(barrier.ErrNotConverged, func() error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
			c.ok(c.Store.Revert(c.ctx, ro.Ref, barrier.ByClaim(t), "next"))
			// Expiry was the only obstacle if both members had completed the soak.
			return c.ballot(ms[0]).Soaked(ro.Soak) && c.ballot(ms[1]).Soaked(ro.Soak)
		})
	}},
	{name: "before a restarted soak ends returns ErrNotConverged", waits: true, run: func(c *cohort) {
		ms := c.members(1)
		ro, t := c.commit(ms, func(p *barrier.Proposal) {
			p.Window, p.Soak, p.Grace, p.EvidenceTTL = 4*time.Hour, time.Hour, time.Millisecond, barrier.MinEvidenceTTL
		})
		c.converge(ro, ms...)
		first := c.ballot(ms[0])
		c.past(first.RenewedAt.Add(ro.EvidenceTTL))
		c.converge(ro, ms...)
		c.refused(barrier.ErrNotConverged, func() error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
		if b := c.ballot(ms[0]); !b.ConvergedSince.After(first.RenewedAt) {
			c.Errorf("evidence holds since %v, and was broken after %v", b.ConvergedSince, first.RenewedAt)
		}
	}},
	{name: "after the confirm deadline returns ErrLate", waits: true, run: func(c *cohort) {
		ms := c.members(2)
		ro, t := c.commit(ms, short(barrier.MinDeadline))
		c.converge(ro, ms...)
		delayed := c.late("Confirm", func(c *cohort) error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
		c.past(ro.ConfirmDeadline)
		c.refused(barrier.ErrLate, func() error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
		c.refused(barrier.ErrLate, delayed)
	}},
	{name: "without the claim returns ErrFenced", run: func(c *cohort) {
		ms := c.members(1)
		ro, t := c.commit(ms, window)
		c.soak(ro, ms...)
		delayed := c.late("Confirm", func(c *cohort) error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
		now := c.claim()
		for _, other := range []barrier.Token{0, t, now + 1} {
			c.refused(barrier.ErrFenced, func() error { return c.Store.Confirm(c.ctx, ro.Ref, other) })
		}
		c.refused(barrier.ErrFenced, delayed)
		c.ok(c.Store.Confirm(c.ctx, ro.Ref, now))
	}},
	{name: "without an open window returns ErrNoWindow", run: func(c *cohort) {
		c.noWindow(func(ro barrier.Rollout, t barrier.Token) error { return c.Store.Confirm(c.ctx, ro.Ref, t) })
	}},
	{name: "on any rollout except the newest returns ErrUnknown", run: func(c *cohort) {
		ms := c.members(1)
		c.claim()
		c.refused(barrier.ErrUnknown, func() error { return c.Store.Confirm(c.ctx, barrier.Ref{ID: "none", Generation: 1}, 1) })
		old := c.confirmed(ms)
		ro, t := c.commit(ms, window)
		c.converge(ro, ms...)
		for _, r := range []barrier.Ref{old.Ref, {ID: ro.ID, Generation: old.Generation}, {ID: old.ID, Generation: ro.Generation}} {
			c.refused(barrier.ErrUnknown, func() error { return c.Store.Confirm(c.ctx, r, t) })
		}
	}},
	{name: "after another decision returns a DecidedError with the outcome", run: func(c *cohort) {
		ms := c.members(1)
		ro, t := c.commit(ms, window)
		c.converge(ro, ms...)
		c.ok(c.Store.Revert(c.ctx, ro.Ref, barrier.ByClaim(t), "failed"))
		confirm := func() error { return c.Store.Confirm(c.ctx, ro.Ref, t) }
		c.tells(c.refused(barrier.ErrDecided, confirm), ro.Ref, barrier.Reverted, "failed")
		ro = c.propose()
		t = c.claim()
		c.ok(c.Store.Abort(c.ctx, ro.Ref, barrier.ByClaim(t), "no"))
		c.tells(c.refused(barrier.ErrDecided, confirm), ro.Ref, barrier.Aborted, "no")
	}},
	{name: "is idempotent", run: func(c *cohort) {
		ms := c.members(1)
		ro := c.confirmed(ms)
		c.idle(func() error { return c.Store.Confirm(c.ctx, ro.Ref, c.row().Claim) })
	}},
}

// noWindow asserts that call returns ErrNoWindow for rollouts that have not started a trial.
func (c *cohort) noWindow(call func(ro barrier.Rollout, t barrier.Token) error) {
	c.Helper()
	ms := c.members(1)
	c.baseline()
	t := c.claim()
	ro := c.propose(window)
	c.refused(barrier.ErrNoWindow, func() error { return call(ro, t) })
	t = c.claim()
	c.ack(ro, ms...)
	c.refused(barrier.ErrNoWindow, func() error { return call(ro, t) })
	c.ok(c.Store.Abort(c.ctx, ro.Ref, barrier.ByClaim(t), "next"))
	ro, t = c.commit(ms)
	c.refused(barrier.ErrNoWindow, func() error { return call(ro, t) })
}

var revertClauses = []clause{
	{name: "by the coordinator or an operator ends the window at any time", run: func(c *cohort) {
		ms := c.members(2)
		for _, operator := range []bool{false, true} {
			ro, t := c.commit(ms, window)
			by := barrier.ByClaim(t)
			if operator {
				by = barrier.ByOperator("ann")
			}
			before := c.row()
			c.ok(c.Store.Revert(c.ctx, ro.Ref, by, "does not work"))
			after := c.row()
			if got := *after.Rollout; got.State != barrier.Reverted || got.DecidedBy != by.String() || got.Reason != "does not work" ||
				after.Committed != before.Committed || !got.CommittedAt.Equal(ro.CommittedAt) {
				c.Errorf("row: %s", show(after))
			}
			c.between(before, after.Rollout.DecidedAt, after)
		}
	}},
	{name: "stores the cause, as Abort does", run: func(c *cohort) {
		stored := func(by barrier.Authority) {
			c.Helper()
			c.claim() // a later write must preserve it
			if got := c.row().Rollout; got.Cause != by.Cause || got.DecidedBy != by.String() {
				c.Errorf("cause %q by %q, want %q by %q", got.Cause, got.DecidedBy, by.Cause, by)
			}
		}
		ro, t := c.commit(c.members(1), window)
		by := barrier.ByClaim(t).WithCause(barrier.ReasonRestarted + ":01")
		c.refused(barrier.ErrInvalid, func() error { return c.Store.Revert(c.ctx, ro.Ref, by.WithCause("no\ncode"), "") })
		c.ok(c.Store.Revert(c.ctx, ro.Ref, by, "any text"))
		stored(by)
		for _, by := range []barrier.Authority{
			barrier.ByClaim(c.claim()).WithCause(barrier.ReasonBuild), barrier.ByOperator("admin cause=nack"),
		} {
			c.ok(c.Store.Abort(c.ctx, c.propose().Ref, by, "any text"))
			stored(by)
		}
	}},
	{name: "by a deadman before the confirm deadline returns ErrEarly", run: func(c *cohort) {
		ms := c.members(2)
		ro, _ := c.commit(ms, window)
		c.refused(barrier.ErrEarly, func() error { return c.deadman(ro, ms[1]) })
	}},
	{name: "by a deadman within the grace period returns ErrEarly", waits: true, run: func(c *cohort) {
		ms := c.members(2)
		ro, _ := c.commit(ms, short(barrier.MinDeadline), func(p *barrier.Proposal) { p.Grace = time.Hour })
		c.past(ro.ConfirmDeadline)
		c.refused(barrier.ErrEarly, func() error { return c.deadman(ro, ms[1]) })
	}},
	{name: "by any member's deadman succeeds after the grace period", waits: true, run: func(c *cohort) {
		ms := c.members(2)
		ro, _ := c.commit(ms, short(barrier.MinDeadline))
		c.past(ro.RevertDue())
		c.ok(c.deadman(ro, ms[1]))
		row := c.row()
		if got := *row.Rollout; got.State != barrier.Reverted || got.DecidedBy != "deadman of "+string(ms[1].id) || got.Reason != "out of time" {
			c.Errorf("row: %s", show(row))
		}
		c.idle(func() error { return c.deadman(ro, ms[1]) })
		c.idle(func() error { return c.deadman(ro, ms[0]) })
	}},
	{name: "by a non-member's deadman returns ErrStranger", waits: true, run: func(c *cohort) {
		ms := c.members(2)
		stranger := &member{id: "stranger"}
		c.join(stranger)
		ro, _ := c.commit(ms, short(barrier.MinDeadline))
		c.past(ro.RevertDue())
		c.refused(barrier.ErrStranger, func() error { return c.deadman(ro, stranger) })
	}},
	{name: "by a deadman of an earlier process returns ErrSuperseded", waits: true, run: func(c *cohort) {
		ms := c.members(2)
		ro, _ := c.commit(ms, short(barrier.MinDeadline))
		old := *ms[0]
		c.join(ms[0])
		c.past(ro.RevertDue())
		c.refused(barrier.ErrSuperseded, func() error { return c.deadman(ro, &old) })
		c.ok(c.deadman(ro, ms[0])) // the member's new process may revert
	}},
	{name: "without the claim returns ErrFenced", run: func(c *cohort) {
		ms := c.members(1)
		ro, t := c.commit(ms, window)
		now := c.claim()
		for _, other := range []barrier.Token{t, now + 1} {
			c.refused(barrier.ErrFenced, func() error { return c.Store.Revert(c.ctx, ro.Ref, barrier.ByClaim(other), "no") })
		}
	}},
	{name: "without exactly one authority returns ErrInvalid", run: func(c *cohort) {
		ms := c.members(1)
		ro, t := c.commit(ms, window)
		for _, by := range []barrier.Authority{{}, {Token: t, Operator: "ann"}, {Token: t, Member: ms[0].id, Boot: ms[0].boot}, {Member: ms[0].id}} {
			c.refused(barrier.ErrInvalid, func() error { return c.Store.Revert(c.ctx, ro.Ref, by, "no") })
		}
	}},
	{name: "without an open window returns ErrNoWindow", run: func(c *cohort) {
		c.noWindow(func(ro barrier.Rollout, t barrier.Token) error {
			return c.Store.Revert(c.ctx, ro.Ref, barrier.ByClaim(t), "no")
		})
	}},
	{name: "on any rollout except the newest returns ErrUnknown", run: func(c *cohort) {
		ms := c.members(1)
		c.refused(barrier.ErrUnknown, func() error {
			return c.Store.Revert(c.ctx, barrier.Ref{ID: "none", Generation: 1}, barrier.ByOperator("ann"), "no")
		})
		old := c.confirmed(ms)
		delayed := c.late("Revert", func(c *cohort) error { return c.Store.Revert(c.ctx, old.Ref, barrier.ByOperator("ann"), "late") })
		c.commit(ms, window)
		c.refused(barrier.ErrUnknown, delayed)
	}},
	{name: "after another decision returns a DecidedError with the outcome", waits: true, run: func(c *cohort) {
		ms := c.members(1)
		ro := c.confirmed(ms)
		for _, by := range []barrier.Authority{barrier.ByClaim(c.row().Claim), barrier.ByOperator("ann"), barrier.ByDeadman(ms[0].id, ms[0].boot)} {
			err := c.refused(barrier.ErrDecided, func() error { return c.Store.Revert(c.ctx, ro.Ref, by, "no") })
			c.tells(err, ro.Ref, barrier.Confirmed, "")
		}
		ro = c.propose()
		c.ok(c.Store.Abort(c.ctx, ro.Ref, barrier.ByOperator("ann"), "enough"))
		err := c.refused(barrier.ErrDecided, func() error { return c.Store.Revert(c.ctx, ro.Ref, barrier.ByOperator("ann"), "no") })
		c.tells(err, ro.Ref, barrier.Aborted, "enough")
	}},
	{name: "is idempotent and keeps the first reason", run: func(c *cohort) {
		ms := c.members(1)
		ro, t := c.commit(ms, window)
		c.ok(c.Store.Revert(c.ctx, ro.Ref, barrier.ByClaim(t), "first"))
		c.idle(func() error { return c.Store.Revert(c.ctx, ro.Ref, barrier.ByClaim(t), "first") })
		c.idle(func() error { return c.Store.Revert(c.ctx, ro.Ref, barrier.ByOperator("ann"), "second") })
		c.idle(func() error { return c.deadman(ro, ms[0]) })
	}},
	{name: "truncates the reason at a character boundary", run: func(c *cohort) {
		ms := c.members(1)
		ro, _ := c.commit(ms, window)
		c.ok(c.Store.Revert(c.ctx, ro.Ref, barrier.ByOperator("ann"), tooLong))
		c.isCut(c.row().Rollout.Reason)
	}},
}

// deadman reverts ro on behalf of member m.
func (c *cohort) deadman(ro barrier.Rollout, m *member) error {
	return c.Store.Revert(c.ctx, ro.Ref, barrier.ByDeadman(m.id, m.boot), "out of time")
}
