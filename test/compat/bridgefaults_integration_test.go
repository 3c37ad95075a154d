//go:build integration && realdrills

package compat

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/barrier"
	"github.com/guardyn-edge/guardyn/barrier/sqlstore"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// mixedCohort has a member of the last release. Its first member coordinates.
type mixedCohort struct {
	*bridgeSite
	store                *sqlstore.Store
	first, second, third *bridgeMember
}

var rolloutFaults = map[string]func(*mixedCohort){
	"crash before the vote": func(c *mixedCohort) {
		c.second.kill()
		c.put(c.first, "", "> 0.0", "> 1.0")
		c.ends(barrier.Aborted, "no vote from m1")
		c.second.launch()
	},
	"refusal": func(c *mixedCohort) {
		check(c.t, os.Remove(filepath.Join(c.second.dir, "colleague")))
		c.put(c.first, "", "file:reader", "file:colleague")
		c.ends(barrier.Aborted, "refused by m1")
	},
	"crash of the coordinator": func(c *mixedCohort) {
		c.beforeLastVote(c.first.kill)
		c.ends(barrier.Committed, "")
		c.first.launch()
	},
	"two proposals": func(c *mixedCohort) {
		c.beforeLastVote(func() {
			if out, code := c.put(c.first, "", "> 0.0", "> 2.0"); code == 0 {
				c.t.Errorf("the second proposal gives %s", out)
			}
		})
		c.ends(barrier.Committed, "")
	},
	"deposed coordinator": func(c *mixedCohort) {
		var token barrier.Token
		c.beforeLastVote(func() {
			c.pause(c.first)
			token = c.row().Claim
		})
		c.ends(barrier.Committed, "")
		c.first.signal(syscall.SIGCONT)
		c.agree()
		if row := c.row(); row.Claim <= token || row.Rollout.DecidedBy != fmt.Sprint("coordinator ", row.Claim) {
			c.t.Errorf("after token %d, the rollout was decided by %s", token, row.Rollout.DecidedBy)
		}
	},
	"change of the roster": func(c *mixedCohort) {
		c.beforeLastVote(func() {
			roster := c.row().Roster
			_, err := c.store.SetRoster(c.t.Context(), roster.Revision, append(roster.Members, "m3"))
			check(c.t, err)
		})
		c.ends(barrier.Aborted, "roster")
	},
	"crash before the swap": func(c *mixedCohort) {
		c.beforeLastVote(c.second.kill)
		c.ends(barrier.Committed, "")
		c.second.launch()
	},
	"no convergence": func(c *mixedCohort) {
		writeFile(c.t, c.second.dir, "colleague", wrongLogin)
		c.put(c.first, "", "file:writer", "file:colleague")
		c.ends(barrier.Committed, "")
		testwait.Until(c.t, "the member is degraded", func() bool { return strings.Contains(fmt.Sprint(c.second.status().Degraded), "refused the connection") })
	},
	"store that takes no writes": func(c *mixedCohort) {
		var lock *sql.Tx
		c.beforeLastVote(func() { lock = c.lockStore() })
		<-time.After(20 * time.Second)
		c.run(1)
		check(c.t, lock.Rollback())
		c.ends(barrier.Committed, "")
	},
	"wrong bytes": func(c *mixedCohort) {
		digest := barrier.Digest("sha256:" + strings.Repeat("0", 64))
		check(c.t, c.store.Put(c.t.Context(), digest, []byte(c.document("> 0.0", "> 1.0"))))
		_, err := c.store.Propose(c.t.Context(), barrier.Proposal{
			ID: barrier.NewRolloutID(), Proposer: "drill", Digest: digest, Version: 2, RosterRevision: c.row().Roster.Revision,
		})
		check(c.t, err)
		c.ends(barrier.Aborted, "artefact has digest")
	},
	"two responders": func(c *mixedCohort) {
		c.put(c.first, "--wait", "t/temp/", "t/tmp/")
		c.run(2)
		for _, m := range c.members {
			if m.binary == c.third.binary {
				c.t.Log(m.run("bridge undo --wait"))
			}
		}
		c.run(3)
	},
}

// TestIntegrationBridgeDrillsOfAMixedCohort disturbs a rollout in each way that the barrier must survive, once
// with the released member as the coordinator, and once as a voter.
func TestIntegrationBridgeDrillsOfAMixedCohort(t *testing.T) {
	old, next := lastRelease.binary(t), current(t)
	for name, fault := range rolloutFaults {
		for role, binaries := range map[string][]string{"coordinator": {old, next, next}, "voter": {next, old, next}} {
			t.Run(name+" with a released "+role, func(t *testing.T) {
				t.Parallel()
				s := newBridgeSite(t, "deadline: 80s", "", binaries...)
				store, err := sqlstore.Open(t.Context(), "sqlite:"+s.dir+"/rollouts.db", "bridge")
				check(t, err)
				defer store.Close()
				s.awaitSessions()
				c := &mixedCohort{s, store, s.members[0], s.members[1], s.members[2]}
				fault(c)
				c.agree()
			})
		}
	}
}

func (m *bridgeMember) signal(s syscall.Signal) { check(m.t, syscall.Kill(*m.pid, s)) }

func (m *bridgeMember) kill() {
	m.signal(syscall.SIGKILL)
	m.stop()
}

// lockStore takes SQLite's write lock, until the transaction ends.
func (c *mixedCohort) lockStore() *sql.Tx {
	db, err := sql.Open("sqlite", "file:"+c.dir+"/rollouts.db?_txlock=immediate&_pragma=busy_timeout(10000)")
	check(c.t, err)
	c.t.Cleanup(func() { _ = db.Close() })
	lock, err := db.Begin()
	check(c.t, err)
	return lock
}

// pause suspends a member while the test holds SQLite's write lock. Otherwise the member could be
// suspended with that lock, and block all the others.
func (c *mixedCohort) pause(m *bridgeMember) {
	lock := c.lockStore()
	m.signal(syscall.SIGSTOP)
	_, err := syscall.Wait4(*m.pid, nil, syscall.WUNTRACED, nil)
	check(c.t, err)
	check(c.t, lock.Rollback())
}

func (c *mixedCohort) row() barrier.Row {
	row, err := c.store.Current(c.t.Context())
	check(c.t, err)
	return row
}

// beforeLastVote proposes an edit, and calls fault while only the third member's vote is missing.
func (c *mixedCohort) beforeLastVote(fault func()) {
	c.pause(c.third)
	defer c.third.signal(syscall.SIGCONT)
	c.put(c.second, "", "> 0.0", "> 1.0")
	testwait.Until(c.t, "two members vote", func() bool {
		seats := c.row().Seats
		return len(seats) > 0 && seats[0].Ballot.Vote == barrier.Acked && seats[1].Ballot.Vote == barrier.Acked
	})
	fault()
}

func (c *mixedCohort) ends(want barrier.State, reason string) {
	var ro *barrier.Rollout
	for tick := time.Tick(time.Second); ro == nil || ro.Open(); <-tick {
		row := c.row()
		if ro = row.Rollout; ro == nil || row.Now.After(ro.Deadline.Add(timeout)) {
			c.t.Fatalf("the rollout is %+v", ro)
		}
	}
	if ro.State != want || !strings.Contains(ro.Reason, reason) {
		c.t.Fatalf("the rollout is %s (%s), want %s (%s)", ro.State, ro.Reason, want, reason)
	}
}

// agree waits until all members run the committed document.
func (c *mixedCohort) agree() { c.run(c.row().Committed.Version) }

func (c *mixedCohort) run(version uint64) {
	for _, m := range c.members {
		testwait.Until(c.t, fmt.Sprint("each member runs version ", version), func() bool { return m.status().Version == version })
	}
}
