package store

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/change"
)

// endings holds the changes that one transaction ends.
type endings struct {
	counts map[change.Outcome]uint64
	// confirmed is set if the transaction publishes the changes of a rollout.
	confirmed *confirmation
}

// confirmation identifies a transaction that publishes the changes of a rollout. The barrier store
// commits it, so only the rows show whether that succeeded.
type confirmation struct {
	version uint64
	at      time.Time // the changes' updated_at, which another attempt does not share
	noted   time.Time
}

// noteEnded records that the transaction has moved n unfinished or new changes to the state in p.
func (q querier) noteEnded(p *change.Progress, n int64) {
	if !p.State.Final() {
		return
	}
	if q.ended.counts == nil {
		q.ended.counts = map[change.Outcome]uint64{}
	}
	q.ended.counts[p.Outcome()] += uint64(n)
}

const (
	// maxConfirmations limits outcomes.unchecked in a process whose metrics nobody reads.
	maxConfirmations = 1000
	// confirmationTime is longer than any transaction that confirms a rollout.
	confirmationTime = time.Minute
)

// outcomes counts the changes that the committed transactions of this process have ended. Only one
// transaction can end a change, so the counts of several processes can be summed.
type outcomes struct {
	mu        sync.Mutex
	counts    map[change.Outcome]uint64
	unchecked []*confirmation // oldest first
}

// add counts the changes of a committed transaction.
func (o *outcomes) add(counts map[change.Outcome]uint64) {
	if len(counts) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.counts == nil {
		o.counts = map[change.Outcome]uint64{}
	}
	for outcome, n := range counts {
		o.counts[outcome] += n
	}
}

// expect remembers a confirmation, which may be nil, until it is checked.
func (o *outcomes) expect(c *confirmation) {
	if c == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	// A retry can have the time of the attempt that failed.
	o.unchecked = slices.DeleteFunc(o.unchecked, func(earlier *confirmation) bool { return earlier.version == c.version })
	if len(o.unchecked) == maxConfirmations {
		o.unchecked = o.unchecked[1:]
	}
	o.unchecked = append(o.unchecked, c)
}

// forget removes a confirmation, and reports whether it was still unchecked.
func (o *outcomes) forget(c *confirmation) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	before := len(o.unchecked)
	o.unchecked = slices.DeleteFunc(o.unchecked, func(other *confirmation) bool { return other == c })
	return len(o.unchecked) < before
}

func (s queue) Outcomes(ctx context.Context) (map[change.Outcome]uint64, error) {
	err := s.countConfirmed(ctx)
	o := &s.db.outcomes
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.counts), during("count the changes of rollouts", err)
}

// countConfirmed counts the changes of the confirmations that have committed.
func (s queue) countConfirmed(ctx context.Context) error {
	o := &s.db.outcomes
	o.mu.Lock()
	unchecked := slices.Clone(o.unchecked)
	o.mu.Unlock()
	for _, c := range unchecked {
		hasEnded := time.Since(c.noted) > confirmationTime
		var n uint64
		err := s.db.single().row(ctx, `SELECT count(*) FROM edge.change WHERE version = $1 AND state = 'published' AND updated_at = $2`,
			int64(c.version), timeArg(c.at)).Scan(&n)
		if err != nil {
			return err
		}
		if n == 0 && !hasEnded {
			continue // it may still commit
		}
		if o.forget(c) {
			o.add(map[change.Outcome]uint64{change.Outcome(change.Published): n})
		}
	}
	return nil
}
