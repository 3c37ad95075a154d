package session

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// A batch is sent once no call has joined it for quietTime, or after gatherTime.
	quietTime  = 25 * time.Millisecond
	gatherTime = 2 * time.Second
	// removalTime replaces quietTime while the batch removes a name that none of its calls claims.
	removalTime = time.Second
	// partnerTime is how long a call waits for a handover or a protection, while nothing else happens in its zone.
	partnerTime = 10 * time.Second
	// parallelism is Terraform's default. It starts no further call while that many are waiting.
	parallelism = 10
)

// Warning is something to tell the user that does not fail the command.
type Warning struct{ Summary, Detail string }

// outcome is the result of sending a batch.
type outcome struct {
	warnings []Warning
	err      error
	// split means that the result may be due to only some of the groups. The halves are sent separately.
	split bool
	// postpone means that an edit which Terraform has yet to start may remove the cause of a refusal.
	postpone bool
}

// attempt holds the edits of a batch, and says what may follow a refusal.
type attempt struct {
	edits                 []Edit
	maySplit, mayPostpone bool
	// atLimit means that Terraform can start no other call, so that it may have more.
	atLimit bool
}

type call struct {
	ctx       context.Context
	edit      Edit
	done      chan outcome
	postponed bool
}

// A group holds the calls that hand over names to each other. It is never split.
type group []*call

func (g group) edits() (edits []Edit) {
	for _, c := range g {
		edits = append(edits, c.edit)
	}
	return edits
}

func (g group) abandonsName() bool { return len(abandoned(g.edits()...)) > 0 }

// active returns the calls that are not postponed.
func (g group) active() group {
	return slices.DeleteFunc(slices.Clone(g), func(c *call) bool { return c.postponed })
}

// groupsOf puts the calls that free a name in one group with those that claim it.
func groupsOf(calls []*call) (groups []group) {
	for _, c := range calls {
		joined := group{c}
		groups = slices.DeleteFunc(groups, func(g group) bool {
			linked := slices.ContainsFunc(g, func(other *call) bool { return handsOver(c.edit, other.edit) || handsOver(other.edit, c.edit) })
			if linked {
				joined = slices.Concat(g, joined)
			}
			return linked
		})
		groups = append(groups, joined)
	}
	return groups
}

// joinRemovals merges the groups in which any call gives up a name.
func joinRemovals(groups []group) (joined []group) {
	var removals group
	for _, g := range groups {
		if slices.ContainsFunc(g, func(c *call) bool { return len(abandoned(c.edit)) > 0 }) {
			removals = append(removals, g...)
		} else {
			joined = append(joined, g)
		}
	}
	if removals != nil {
		joined = append(joined, removals)
	}
	return joined
}

func handsOver(from, to Edit) bool {
	return slices.ContainsFunc(from.Frees, func(name string) bool { return slices.Contains(to.Claims, name) })
}

// batcher combines the edits of concurrent calls, and sends one batch at a time.
type batcher struct {
	send func(context.Context, attempt) outcome
	// upstream, if set, holds calls that are about to come here. A batch waits for them.
	upstream *batcher
	// shifts, if set, reports whether edits may be part of a shifting list; see shift.go.
	shifts func(context.Context, []Edit) bool
	// protections, if set, tracks the rules and sign-ins that Terraform is about to publish. A batch
	// waits for them if it could otherwise leave a backend open.
	protections *protections
	// limit is Terraform's parallelism, unless it turns out to run more calls.
	limit int
	// atLimit is that of the current batch's attempts. Only run uses it.
	atLimit bool
	// shifting is set once a batch has had such edits. Only run uses it.
	shifting bool
	// waitedInVain ends all postponing, so that many conflicts cost one wait. Only run uses it.
	waitedInVain bool
	// mostCalls is the largest number of calls that a batch has found waiting. Only run uses it.
	mostCalls int

	mu      sync.Mutex
	waiting group
	running bool
}

// do returns the outcome of the batch that contained e. Terraform cancels all calls together, so a
// batch uses the context of its first call.
func (b *batcher) do(ctx context.Context, e Edit) ([]Warning, error) {
	c := &call{ctx: ctx, edit: e, done: make(chan outcome, 1)}
	b.mu.Lock()
	b.waiting = append(b.waiting, c)
	if !b.running {
		b.running = true
		go b.run()
	}
	b.mu.Unlock()
	o := <-c.done
	return o.warnings, o.err
}

func (b *batcher) run() {
	for batch := b.next(); len(batch) > 0; batch = b.next() {
		if calls := slices.Concat(batch...); b.shifts != nil && !b.shifting && b.shifts(calls[0].ctx, calls.edits()) {
			b.shifting = true
			batch = joinRemovals(batch)
		}
		sortProtectionsFirst(batch)
		b.settle(batch)
	}
}

// next returns the next batch. If that is empty, the caller must stop.
func (b *batcher) next() []group {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.awaitPartner()
	b.gather()
	b.mostCalls = max(b.mostCalls, len(b.waiting))
	b.atLimit = len(b.waiting) == b.limit && b.mostCalls == b.limit
	batch := b.take()
	b.running = len(batch) > 0
	return batch
}

// pause lets more calls join. Like the four methods below, it is called with the lock held.
func (b *batcher) pause() {
	b.mu.Unlock()
	defer b.mu.Lock()
	time.Sleep(quietTime)
}

// saturated reports whether Terraform seems to have started as many calls as it can. More calls than
// ever before show that its parallelism is higher, and still unknown.
func (b *batcher) saturated() bool { return len(b.waiting) == max(parallelism, b.mostCalls) }

// awaitPartner waits while all calls are postponed. If no other call comes, they get a last attempt.
func (b *batcher) awaitPartner() {
	start := time.Now()
	for len(b.waiting) > 0 && len(b.waiting.active()) == 0 {
		if time.Since(start) < partnerTime && b.waiting[0].ctx.Err() == nil {
			b.pause()
			continue
		}
		b.waitedInVain = true
		for _, c := range b.waiting {
			c.postponed = false
		}
	}
}

// gather waits until no more calls are expected.
func (b *batcher) gather() {
	start := time.Now()
	lastActivity, seen := start, 0
	for len(b.waiting) > 0 {
		// A removal has no time limit, because slow previews may hold the call that claims its name.
		mayLackPartner := b.upstream != nil && b.waiting.abandonsName()
		mayLackProtection := b.protections != nil && b.protections.awaited(b.waiting.edits())
		if time.Since(start) >= gatherTime && !mayLackPartner && !mayLackProtection {
			return
		}
		approaching := b.upstream != nil && b.upstream.busy()
		if len(b.waiting) > seen || approaching {
			lastActivity, seen = time.Now(), len(b.waiting)
		}
		quiet := quietTime
		if !b.saturated() && b.waiting.abandonsName() {
			quiet = removalTime
		}
		if mayLackProtection && b.waiting[0].ctx.Err() == nil {
			quiet = partnerTime
		}
		if time.Since(lastActivity) >= quiet {
			if mayLackProtection {
				b.protections.stopAwaiting()
			}
			return
		}
		b.pause()
		if approaching { // those calls may have left only now, and still pass through Terraform
			lastActivity = time.Now()
		}
	}
}

// take removes the groups of the next batch from the waiting calls.
func (b *batcher) take() (batch []group) {
	var removals []group
	saturated := b.saturated()
	groups := groupsOf(b.waiting)
	if b.shifting {
		groups = joinRemovals(groups)
	}
	b.waiting = nil
	for _, g := range groups {
		switch {
		case len(g.active()) == 0:
			b.waiting = append(b.waiting, g...)
		case saturated && g.abandonsName():
			removals = append(removals, g)
		default:
			batch = append(batch, g)
		}
	}
	if len(batch) == 0 {
		return removals
	}
	// Terraform may start what replaces these once the others have finished.
	b.waiting = append(b.waiting, slices.Concat(removals...)...)
	return batch
}

func (b *batcher) busy() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.running
}

func (b *batcher) settle(batch []group) {
	calls := slices.Concat(batch...)
	o := b.send(calls[0].ctx, attempt{edits: calls.edits(), maySplit: len(batch) > 1, mayPostpone: !b.waitedInVain, atLimit: b.atLimit})
	switch {
	case o.split:
		b.settle(batch[:len(batch)/2])
		b.settle(batch[len(batch)/2:])
	case o.postpone:
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, c := range calls {
			c.postponed = true
		}
		b.waiting = append(b.waiting, calls...)
	default:
		for _, c := range calls {
			c.done <- o
			o.warnings = nil // one copy is enough
		}
	}
}
