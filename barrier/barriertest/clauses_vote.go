package barriertest

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/guardyn-edge/guardyn/barrier"
)

// voteErrors returns the test cases shared by Ack and Nack. vote calls the named method, and other
// casts the opposite vote.
func voteErrors(method string, vote, other func(c *cohort, r barrier.Ref, m *member) error) []clause {
	return []clause{
		{name: "on any rollout except the newest returns ErrUnknown", run: func(c *cohort) {
			ms := c.members(1)
			c.refused(barrier.ErrUnknown, func() error { return vote(c, barrier.Ref{ID: "none", Generation: 1}, ms[0]) })
			old, _ := c.commit(ms)
			ro := c.propose()
			for _, r := range []barrier.Ref{
				old.Ref,
				{ID: ro.ID, Generation: ro.Generation + 1},
				{ID: old.ID, Generation: ro.Generation},
				{},
			} {
				c.refused(barrier.ErrUnknown, func() error { return vote(c, r, ms[0]) })
			}
		}},
		{name: "by a non-member returns ErrStranger", run: func(c *cohort) {
			c.members(2)
			stranger := &member{id: "stranger"}
			c.join(stranger)
			ro := c.propose()
			c.refused(barrier.ErrStranger, func() error { return vote(c, ro.Ref, stranger) })
		}},
		{name: "by a process that never joined returns ErrSuperseded", run: func(c *cohort) {
			c.roster(1)
			ro := c.propose()
			c.refused(barrier.ErrSuperseded, func() error { return vote(c, ro.Ref, &member{id: memberID(0), boot: "boot"}) })
		}},
		{name: "by a process that joined after the proposal returns ErrJoinedLate", run: func(c *cohort) {
			ms := c.members(2)
			ro := c.propose()
			c.join(ms[0])
			c.refused(barrier.ErrJoinedLate, func() error { return vote(c, ro.Ref, ms[0]) })
			c.claim()
			c.refused(barrier.ErrJoinedLate, func() error { return vote(c, ro.Ref, ms[0]) })
		}},
		{name: "after the decision returns a DecidedError with the outcome", run: func(c *cohort) {
			ms := c.members(2)
			ro := c.propose()
			c.ok(c.Store.Abort(c.ctx, ro.Ref, barrier.ByOperator("suite"), "enough"))
			err := c.refused(barrier.ErrDecided, func() error { return vote(c, ro.Ref, ms[0]) })
			c.tells(err, ro.Ref, barrier.Aborted, "enough")
		}},
		{name: "after the deadline returns ErrLate", waits: true, run: func(c *cohort) {
			ms := c.members(1)
			ro := c.propose(func(p *barrier.Proposal) { p.Deadline = barrier.MinDeadline })
			c.past(ro.Deadline)
			c.refused(barrier.ErrLate, func() error { return vote(c, ro.Ref, ms[0]) })
		}},
		{name: "after the opposite vote returns ErrVoted", run: func(c *cohort) {
			ms := c.members(1)
			ro := c.propose()
			c.ok(other(c, ro.Ref, ms[0]))
			c.refused(barrier.ErrVoted, func() error { return vote(c, ro.Ref, ms[0]) })
		}},
		{name: "is idempotent before and after the decision", run: func(c *cohort) {
			ms := c.members(2)
			ro := c.propose()
			c.ok(vote(c, ro.Ref, ms[0]))
			c.idle(func() error { return vote(c, ro.Ref, ms[0]) })
			c.claim()
			c.idle(func() error { return vote(c, ro.Ref, ms[0]) })
			c.ok(c.Store.Abort(c.ctx, ro.Ref, barrier.ByOperator("suite"), "enough"))
			c.idle(func() error { return vote(c, ro.Ref, ms[0]) })
		}},
		{name: "is idempotent after the deadline", waits: true, run: func(c *cohort) {
			ms := c.members(1)
			c.growing(func(d time.Duration) bool {
				ro := c.propose(func(p *barrier.Proposal) { p.Deadline = d })
				if !c.inTime(vote(c, ro.Ref, ms[0])) {
					c.ok(c.Store.Abort(c.ctx, ro.Ref, barrier.ByOperator("suite"), "slow"))
					return false
				}
				c.past(ro.Deadline)
				c.idle(func() error { return vote(c, ro.Ref, ms[0]) })
				return true
			})
		}},
		{name: "rejects a delayed call from an old process", run: func(c *cohort) {
			ms := c.members(1)
			ro := c.propose()
			old := *ms[0]
			delayed := c.late(method, func(c *cohort) error { return vote(c, ro.Ref, &old) })
			c.join(ms[0])
			c.refused(barrier.ErrSuperseded, delayed)
		}},
		{name: "counts in the proposed and staging states", run: func(c *cohort) {
			ms := c.members(2)
			ro := c.propose()
			c.ok(vote(c, ro.Ref, ms[0]))
			c.claim()
			c.ok(vote(c, ro.Ref, ms[1]))
			for _, s := range c.row().Seats {
				if !s.Counts() || s.Ballot.Vote == barrier.NoVote {
					c.Errorf("seat = %+v, want a vote that counts", s)
				}
			}
		}},
	}
}

func ackVote(c *cohort, r barrier.Ref, m *member) error {
	return c.Store.Ack(c.ctx, r, m.id, m.boot, "built")
}

func nackVote(c *cohort, r barrier.Ref, m *member) error {
	return c.Store.Nack(c.ctx, r, m.id, m.boot, "does not validate")
}

var ackClauses = append(voteErrors("Ack", ackVote, nackVote),
	clause{name: "during a trial replaces the vote of a process that restarted", run: func(c *cohort) {
		ms := c.members(2)
		ro, _ := c.commit(ms, window)
		digest := c.row().Seats[1].Ballot.BuildDigest
		c.join(ms[1])
		c.refused(barrier.ErrVoted, func() error { return c.Store.Ack(c.ctx, ro.Ref, ms[1].id, ms[1].boot, "another build") })
		c.ok(c.Store.Ack(c.ctx, ro.Ref, ms[1].id, ms[1].boot, digest))
		c.ok(c.Store.Converge(c.ctx, ro.Ref, ms[1].id, ms[1].boot, "healthy"))
		c.join(ms[1])
		c.refused(barrier.ErrJoinedLate, func() error { return c.Store.Ack(c.ctx, ro.Ref, ms[1].id, ms[1].boot, digest) })
	}},
	clause{name: "records the vote, build digest and time", run: func(c *cohort) {
		ms := c.members(2)
		ro := c.propose()
		before := c.row()
		c.ok(c.Store.Ack(c.ctx, ro.Ref, ms[1].id, ms[1].boot, "build-7"))
		after := c.row()
		b := after.Seats[1].Ballot
		if b.Vote != barrier.Acked || b.Boot != ms[1].boot || b.BuildDigest != "build-7" || b.Reason != "" {
			c.Errorf("ballot = %+v", b)
		}
		c.between(before, b.VotedAt, after)
		if other := after.Seats[0].Ballot; other != (barrier.Ballot{}) {
			c.Errorf("the other member's ballot = %+v", other)
		}
	}},
	clause{name: "with another build digest returns ErrVoted", run: func(c *cohort) {
		ms := c.members(1)
		ro := c.propose()
		c.ack(ro, ms...)
		c.refused(barrier.ErrVoted, func() error { return c.Store.Ack(c.ctx, ro.Ref, ms[0].id, ms[0].boot, "built otherwise") })
	}},
	clause{name: "accepts a build digest of 0 to MaxDigestBytes bytes", run: func(c *cohort) {
		ms := c.members(2)
		ro := c.propose()
		long := strings.Repeat("d", barrier.MaxDigestBytes)
		c.refused(barrier.ErrInvalid, func() error { return c.Store.Ack(c.ctx, ro.Ref, ms[0].id, ms[0].boot, long+"d") })
		c.ok(c.Store.Ack(c.ctx, ro.Ref, ms[0].id, ms[0].boot, ""))
		c.ok(c.Store.Ack(c.ctx, ro.Ref, ms[1].id, ms[1].boot, long))
		row := c.row()
		if row.Seats[0].Ballot.BuildDigest != "" || row.Seats[1].Ballot.BuildDigest != long {
			c.Errorf("row: %s", show(row))
		}
	}},
)

var nackClauses = append(voteErrors("Nack", nackVote, ackVote),
	clause{name: "records the vote, reason and time", run: func(c *cohort) {
		ms := c.members(1)
		ro := c.propose()
		before := c.row()
		c.ok(c.Store.Nack(c.ctx, ro.Ref, ms[0].id, ms[0].boot, "a \"reason\"\nof two lines, ✓"))
		after := c.row()
		b := after.Seats[0].Ballot
		if b.Vote != barrier.Nacked || b.Boot != ms[0].boot || b.BuildDigest != "" || b.Reason != "a \"reason\"\nof two lines, ✓" {
			c.Errorf("ballot = %+v", b)
		}
		c.between(before, b.VotedAt, after)
	}},
	clause{name: "keeps the first reason when repeated", run: func(c *cohort) {
		ms := c.members(1)
		ro := c.propose()
		c.ok(nackVote(c, ro.Ref, ms[0]))
		c.idle(func() error { return c.Store.Nack(c.ctx, ro.Ref, ms[0].id, ms[0].boot, "other words") })
	}},
	clause{name: "truncates the reason at a character boundary", run: func(c *cohort) {
		ms := c.members(2)
		ro := c.propose()
		c.ok(c.Store.Nack(c.ctx, ro.Ref, ms[0].id, ms[0].boot, tooLong))
		c.ok(c.Store.Nack(c.ctx, ro.Ref, ms[1].id, ms[1].boot, "not \xff UTF-8"))
		row := c.row()
		c.isCut(row.Seats[0].Ballot.Reason)
		if s := row.Seats[1].Ballot.Reason; !utf8.ValidString(s) || !strings.HasPrefix(s, "not ") {
			c.Errorf("reason = %q", s)
		}
	}},
)
