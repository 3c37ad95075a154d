package traffic

import (
	"net/netip"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/protocol/problem"
	"github.com/guardyn-edge/guardyn/internal/safeguard/evidence"
	"github.com/guardyn-edge/guardyn/internal/safeguard/verdict"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
)

const (
	// minFailures is the number of failures that an alarm needs.
	minFailures = 3
	// alarmDelay is how long an alarm must stand before it is reported, so that a short outage can end.
	alarmDelay = 10 * time.Second
	// recountInterval is how often the reported counts change, so that they cause few reports.
	recountInterval = 20 * time.Second
	// calmTime without failures ends a streak that has had a success since its last one.
	calmTime = 5 * time.Minute
)

// streak holds the current run of failures of a host or path group.
type streak struct {
	before  verdict.Proportion
	changes []swap    // that can be the cause, newest first
	worked  time.Time // the last success that is known
	tested  bool      // a request has succeeded since the newest change
	test    verdict.CUSUM
	run
}

// run is the part of a streak that starts again after a recovery.
type run struct {
	now          verdict.Proportion // since the first failure
	since        time.Time
	client       netip.Addr // of the first failure
	otherClients bool       // have failed too
	othersServed bool       // other clients have succeeded
	alarmedAt    time.Time
	tentative    bool // its failures count only because no request has succeeded since the change
	mayBeFixed   bool // a later change is live, and nothing has failed since

	// These describe the last failure.
	failedAt     time.Time
	group, cause string
	status       int // 0 for a loop
	byRule       bool
	symptom      settings.Symptom
	address      netip.Addr
	calmFor      int // the successes since then

	reported   problem.Regression
	reportedAt time.Time
}

// learn adds a sample from before the change.
func (s *streak) learn(e *ending, failed bool) {
	s.before.Total++
	if failed {
		s.before.Failed++
	}
	if e.worked() && e.at.After(s.worked) {
		s.worked = e.at
	}
}

// isFollowed reports whether a first failure at the given time would still be put down to a change.
func (s *streak) isFollowed(now time.Time) bool {
	changed := s.changes[0].at
	untested := !s.worked.After(changed)
	return now.Sub(changed) < followTime || (untested && now.Sub(changed) < longestFollow)
}

func (s *streak) fail(e *ending, group string) {
	if s.now.Failed == 0 {
		if !s.isFollowed(e.at) {
			return
		}
		s.since, s.client = e.at, e.client
	}
	s.now.Failed++
	s.now.Total++
	s.otherClients = s.otherClients || e.client != s.client
	s.mayBeFixed, s.byRule, s.calmFor = false, e.byRule, 0
	s.symptom, s.address = e.symptom, e.address
	// The cause may share memory with the request.
	s.failedAt, s.group, s.cause, s.status = e.at, group, strings.Clone(e.cause), e.status
	if e.loops {
		s.status = 0
	}
	s.test.Fail()
	isPattern := s.test.Alarming() && s.now.Failed >= minFailures
	if (isPattern || e.decisive) && s.alarmedAt.IsZero() {
		s.alarmedAt = e.at
	}
}

func (s *streak) succeed(e *ending) {
	// A redirect may be the start of a loop.
	if e.worked() {
		s.worked, s.tested = e.at, true
	}
	if s.now.Failed == 0 {
		return
	}
	s.now.Total++
	s.calmFor++
	s.othersServed = s.othersServed || e.client != s.client
	s.test.Succeed()
	if s.test.Calm() || ((s.mayBeFixed || s.tentative) && e.worked()) {
		s.end()
	}
}

// expire ends the run of a group that has too few requests to outweigh its failures.
func (s *streak) expire(now time.Time) {
	if s.worked.After(s.failedAt) && now.Sub(s.failedAt) > calmTime {
		s.end()
	}
}

func (s *streak) end() {
	s.run = run{}
	s.test.Reset()
}

// isExplained reports whether the failures look like a rule that bans one client, like one
// client's mistake, or like a restart of the origin that is over.
func (s *streak) isExplained() bool {
	isBan := s.byRule && !s.otherClients && s.othersServed
	wasShort := s.status >= StatusAbandoned && s.failedAt.Sub(s.since) < evidence.Persistence
	isOneClient := s.tentative && !s.byRule && !s.otherClients
	return isBan || isOneClient || (wasShort && s.calmFor >= minFailures)
}

// regression describes the run without its host, and reports whether that is due to be reported.
func (s *streak) regression(host string, now time.Time) (_ problem.Regression, due bool) {
	if s.alarmedAt.IsZero() || now.Sub(s.alarmedAt) < alarmDelay || s.isExplained() {
		return problem.Regression{}, false
	}
	suspects := s.suspects(host)
	if len(suspects) == 0 { // one unrelated failure must not withdraw a warning
		return s.reported, !s.reportedAt.IsZero()
	}
	if now.Sub(s.reportedAt) < recountInterval {
		return s.reported, true
	}
	s.reportedAt = now
	s.reported = problem.Regression{
		Group: s.group, Status: s.status, Cause: s.cause, OneAddress: !s.otherClients, Since: s.since,
		Failed: s.now.Failed, Requests: s.now.Total, FailedBefore: s.before.Failed, Before: s.before.Total,
	}
	for i, c := range suspects {
		s.reported.Swaps[i] = c.Swap
	}
	return s.reported, true
}
