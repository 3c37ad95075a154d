package change

import (
	"cmp"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// Backlog is the state of the queue.
type Backlog struct {
	Changes    []*Change // the unfinished changes, oldest first, without content
	Workspaces map[string]Standing
	Freeze     Freeze
}

// Freeze says who has stopped publishing. It is zero while publishing is allowed.
type Freeze struct {
	By     string    `json:"by,omitempty"`
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since,omitzero"`
}

// Active reports whether publishing is frozen.
func (f Freeze) Active() bool { return f.By != "" }

// Standing is what the queue remembers about a workspace.
type Standing struct {
	Turn uint64 // the last version that contained one of its changes
	// Failures counts the rollouts that it has failed since its last published change.
	Failures int
	FailedAt time.Time
}

// A workspace that fails failingAfter rollouts in a row is tried alone. It waits firstPause after
// the last one, and twice as long after each further one.
const (
	failingAfter = 2
	firstPause   = 30 * time.Second
	longestPause = 10 * time.Minute
)

// Failing reports whether the workspace's changes are tried apart from those of others.
func (s Standing) Failing() bool { return s.Failures >= failingAfter }

// PausedUntil returns when the workspace may start its next rollout.
func (s Standing) PausedUntil() time.Time {
	if !s.Failing() {
		return time.Time{}
	}
	return s.FailedAt.Add(min(firstPause<<min(s.Failures-failingAfter, 10), longestPause))
}

// Priorities of changes. A higher one goes first.
//
// PriorityPause is for an incident. Say that one move is on trial and nine are queued when a pipeline
// puts a site into maintenance. That pause is the next version, even if its workspace must wait for
// earlier failures. It ranks below PriorityOperator, which also passes the limits of the queue and can
// complete a recovery or a key rotation.
const (
	PriorityNormal   = iota
	PriorityRetry    // it has already waited for its turn once
	PriorityPause    // it only puts a site into maintenance
	PriorityOperator // an operator's apply
	PriorityUndo     // an operator's rollback or revert
	PriorityUrgentUndo
	PriorityUrgent
)

// Priority returns the change's priority.
func (c *Change) Priority() int {
	switch {
	case c.IsUrgentUndo():
		return PriorityUrgentUndo
	case c.Urgent:
		return PriorityUrgent
	case c.Author.Operator && c.IsUndo():
		return PriorityUndo
	case c.Author.Operator && c.Kind != KindOps:
		return PriorityOperator
	case c.Pauses:
		return PriorityPause
	case c.Group != "":
		return PriorityRetry
	}
	return PriorityNormal
}

// Alone reports whether the change needs a version of its own with every rollout method.
func (c *Change) Alone() bool {
	rollbacksSkipIt := c.Kind == KindRollback || c.Restores() || c.Renewal
	return rollbacksSkipIt || c.Reseal || c.IfContentHash != ""
}

// Paused reports whether the change must wait because its workspace keeps failing. Operators, the
// start of maintenance and the changes that survived a rollout are exempt.
func (c *Change) Paused(s Standing, now time.Time) bool {
	if c.Resumes { // its pause has passed the wait, so the site would be offline for the rest of that
		return false
	}
	return c.Priority() == PriorityNormal && !c.Author.Operator && now.Before(s.PausedUntil())
}

// Next returns the changes to try in the next version. held reports whether a change must wait for
// a reason outside the backlog, and coordinated whether its method needs a rollout.
//
// Workspaces take turns, starting with the one that has waited longest. The first change decides
// which others can join it. No change overtakes an earlier one of its zone and priority.
func (b *Backlog) Next(now time.Time, held, coordinated func(*Change) bool) (batch []*Change) {
	var first *Change
	size := 0
	blocked, users := map[zone.ID]bool{}, map[zone.ID]*Change{}
	for _, c := range b.inTurns() {
		ready := !held(c) && !now.Before(c.NotBefore) && !c.Paused(b.Workspaces[c.Workspace], now) &&
			!slices.ContainsFunc(c.Zones, func(z ZoneRef) bool { return blocked[z.ID] || !c.sharesZoneWith(users[z.ID]) })
		if ready && first == nil {
			if first = c; c.Alone() || c.Immediate && coordinated(c) {
				return []*Change{c}
			}
		}
		ready = ready && b.fitTogether(first, c) && !(c.Immediate && coordinated(c)) && (c == first || size+c.Size <= MaxBatchBytes)
		for _, z := range c.Zones {
			if blocked[z.ID] = blocked[z.ID] || !ready; ready {
				users[z.ID] = c
			}
		}
		if ready {
			if batch, size = append(batch, c), size+c.Size; len(batch) == MaxBatch {
				break
			}
		}
	}
	return batch
}

// inTurns orders the queued changes by priority, and then takes one from each workspace in turn.
func (b *Backlog) inTurns() []*Change {
	type lane struct {
		workspace string
		priority  int
	}
	queued := slices.DeleteFunc(slices.Clone(b.Changes), func(c *Change) bool { return c.State != Queued })
	lengths, round := map[lane]int{}, map[*Change]int{}
	for _, c := range queued {
		l := lane{c.Workspace, c.Priority()}
		round[c] = lengths[l]
		lengths[l]++
	}
	slices.SortStableFunc(queued, func(x, y *Change) int {
		return cmp.Or(cmp.Compare(y.Priority(), x.Priority()), cmp.Compare(round[x], round[y]),
			cmp.Compare(b.Workspaces[x.Workspace].Turn, b.Workspaces[y.Workspace].Turn))
	})
	return queued
}

// fitTogether reports whether c can be in the same version as first.
func (b *Backlog) fitTogether(first, c *Change) bool {
	if c.Pauses != first.Pauses { // a pause must neither wait for another change's trial, nor take it along
		return false
	}
	failing := b.Workspaces[first.Workspace].Failing() || b.Workspaces[c.Workspace].Failing()
	return !c.Alone() && c.Method == first.Method && c.Safe == first.Safe && c.Group == first.Group &&
		(c.Workspace == first.Workspace || c.Group != "" || !failing)
}

// sharesZoneWith reports whether c and other (or nil) can edit a zone in one version. Their consent
// must match: a plan marks whole zones, and a trial cannot tell which of them caused an effect.
func (c *Change) sharesZoneWith(other *Change) bool {
	return other == nil || c.Kind == KindOps && other.Kind == KindOps && c.Consent == other.Consent && slices.Equal(c.Accept, other.Accept)
}

// Waiving returns a copy of the backlog whose change sets with blanket consent are safe changes
// instead. They can then share a version and a zone with safe ones, because no consent is left that
// could cover another author's change. It returns nil unless both kinds are queued.
func (b *Backlog) Waiving() *Backlog {
	isSafe := func(c *Change) bool { return c.State == Queued && c.Safe }
	canWaive := func(c *Change) bool { return c.State == Queued && c.Kind == KindOps && !c.Safe }
	if !slices.ContainsFunc(b.Changes, isSafe) || !slices.ContainsFunc(b.Changes, canWaive) {
		return nil
	}
	waiving := &Backlog{Workspaces: b.Workspaces, Freeze: b.Freeze}
	for _, original := range b.Changes {
		c := new(*original)
		if canWaive(c) {
			c.Waived, c.Safe, c.Consent.Disruption = true, true, false
		}
		waiving.Changes = append(waiving.Changes, c)
	}
	return waiving
}
