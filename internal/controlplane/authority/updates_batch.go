package authority

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/controlplane/build"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/zone"
)

// The reasons why nodes serve an update only once its change is published.
const (
	delayOldNode  = "a node runs an older release"
	delayFull     = publish.DelayLogFull
	delayReplay   = "the nodes did not replay it in time"
	delayFollower = "it depends on an earlier change that is still waiting"
)

// receiptLifetime covers a signature from the earliest to the latest time at which a node accepts it.
const receiptLifetime = 15 * time.Minute

// errSplit means that an update of a batch is refused, and that it is not known which.
var errSplit = errors.New("an update of the batch is refused")

// batch is one attempt to accept some updates of a zone. They share one check and one transaction.
type batch struct {
	*Updates
	updates []*update
	basis
	background sync.WaitGroup

	now      time.Time
	receipts map[string]Receipt
	saved    func() (*build.Saved, error)

	// view is the zone with the updates that are evaluated so far.
	view dnsupdate.View
	// delayed holds the names of the updates that wait for their turn. No later update may pass those.
	delayed dnsupdate.Names
	changes []*change.Change
	entries zonedns.Entries
}

// accept decides the updates of one zone in order, and sets their outcomes.
func (s *Updates) accept(ctx context.Context, z *zoneReader, updates []*update) {
	err := model.ErrConflict
	for errors.Is(err, model.ErrConflict) && ctx.Err() == nil {
		b := &batch{Updates: s, updates: updates, delayed: dnsupdate.Names{}}
		err = b.run(ctx, z)
	}
	if errors.Is(err, errSplit) {
		s.accept(ctx, z, updates[:len(updates)/2])
		s.accept(ctx, z, updates[len(updates)/2:])
		return
	}
	for _, u := range updates {
		if err != nil {
			u.outcome = outcome{err: err}
		}
		close(u.decided)
	}
}

func (b *batch) run(ctx context.Context, z *zoneReader) error {
	defer b.background.Wait()
	if err := b.read(ctx, z); err != nil {
		return err
	}
	merged, err := b.mergeWaiting(ctx)
	if err != nil {
		return err
	}
	if merged { // the earlier read is outdated
		return model.ErrConflict
	}
	seen := map[string]bool{}
	for _, u := range b.updates {
		if seen[u.mac] { // the copy must find the receipt of the first
			return errSplit
		}
		seen[u.mac] = u.mac != ""
		u.outcome = outcome{}
		u.err = b.evaluate(u)
	}
	err = b.check(ctx)
	if err == nil {
		err = b.commit(ctx)
	}
	switch {
	case refusalOf(err) == nil:
		return err
	case len(b.updates) > 1:
		return errSplit
	}
	// The refusal needs a receipt too, or a copy could succeed later.
	b.updates[0].outcome = outcome{err: err, evaluated: true}
	b.changes, b.entries = nil, nil
	return b.commit(ctx)
}

// read loads what the updates are evaluated against.
func (b *batch) read(ctx context.Context, z *zoneReader) (err error) {
	b.basis, err = z.take(ctx, b.inBurst())
	if err != nil {
		return err
	}
	o := b.outlook
	b.saved = prefetch(b, func() (*build.Saved, error) { return b.queue.ReadSaved(ctx, o.Zone.Workspace) })
	b.view = b.before
	b.view.Live = withOwnRecords(b.before.Live)
	b.view.Next = withOwnRecords(b.before.Next)
	for _, c := range o.Unfinished {
		if c.Author.Key != nil && !c.Logged {
			b.delayed.Add(dnsupdate.EditsOf(c.Content.Zones[0].Ops))
		}
	}
	b.now = b.states.clock.DatabaseNow()
	var macs []string
	for _, u := range b.updates {
		macs = append(macs, u.mac)
	}
	b.receipts, err = b.states.updates.Receipts(ctx, b.row.Zone, macs)
	return err
}

// prefetch returns a function that waits for the result of f. In a burst, f starts at once, because all
// clients wait while a batch runs. Otherwise it runs only if the result is needed.
func prefetch[T any](b *batch, f func() (T, error)) func() (T, error) {
	result := sync.OnceValues(f)
	if b.inBurst() {
		b.background.Go(func() { _, _ = result() })
	}
	return result
}

func (b *batch) inBurst() bool { return b.updates[0].inBurst }

func withOwnRecords(z *zone.Zone) *zone.Zone {
	z = new(*z)
	z.Records = slices.Clone(z.Records)
	return z
}

// evaluate runs u on the view, and adds its effect to the batch.
func (b *batch) evaluate(u *update) error {
	key := b.keyOf(u, &b.row)
	if key == nil {
		return errKey
	}
	from, _ := u.in.From.MarshalText() // it cannot fail
	u.zone, u.by = b.outlook.Zone, change.KeyAuthor(b.row.Zone, key, string(from))
	if receipt, isCopy := b.receipts[u.mac]; isCopy && !u.again {
		u.res.Rcode, u.waitsFor = receipt.Rcode, receipt.Change
		return nil
	}
	u.evaluated = true
	if !key.Update {
		return change.Because(change.CodeGrant, "the key does not allow updates")
	}
	if u.overLimit != nil {
		return u.overLimit
	}
	message, err := dnsupdate.Parse(u.in.Message, u.zone.Name)
	if err != nil {
		return err
	}
	nodeIsAhead := !b.row.Reached(u.in.Held)
	if nodeIsAhead {
		b.view.Outdated = true
	}
	if message.ReadsZone() && (nodeIsAhead || b.lostRecords()) {
		u.evaluated = false // it leaves no receipt, so that the client can send it again
		return errLost
	}
	effect, err := message.Evaluate(&b.view, u.by.Key.Grant)
	if err != nil {
		return err
	}
	if err := effect.Apply(b.view.State, time.Now()); err != nil {
		return err
	}
	u.effect = effect
	if len(effect.Ops) > 0 {
		b.addChange(u)
	}
	return nil
}

// lostRecords reports whether nodes serve a version of the zone that the database lacks.
func (b *batch) lostRecords() bool {
	headIsLost := b.row.Head.After(b.outlook.Epoch, b.outlook.Generation)
	return headIsLost && b.row.Head.Content != zonedns.ContentHash(b.outlook.Live)
}

func (b *batch) addChange(u *update) {
	c := b.newChange(u.zone, u.by, u.effect.Ops)
	u.change = c
	b.changes = append(b.changes, c)
	edits := dnsupdate.EditsOf(u.effect.Ops)
	switch {
	case b.oldNodes:
		c.Delay = delayOldNode
	case b.delayed.HasAny(edits), dnsupdate.MayApply(b.view.Live, u.by.Key.Grant, c.Content.Zones[0].NamedItems()) != nil:
		c.Delay = delayFollower
		b.delayed.Add(edits)
	default:
		b.entries = append(b.entries, zonedns.Entry{ID: c.ID, Key: u.by.Key.Created, Edits: edits})
		zonedns.ApplyInPlace(b.view.Live, edits)
	}
	zonedns.ApplyInPlace(b.view.Next, edits)
	b.view.Unnumbered = true
}

// check refuses the batch unless its changes can be published, and decides which go into the log.
func (b *batch) check(ctx context.Context) error {
	if len(b.changes) == 0 {
		return nil
	}
	if err := b.checkNameServers(ctx, b.before.Live, b.changes); err != nil {
		return err
	}
	saved, err := b.saved()
	if err != nil {
		return err
	}
	prepared := prefetch(b, b.entriesToLog)
	err = b.checkOn(ctx, b.outlook, saved, b.before.Live, b.changes)
	// A waiting change may make room for the updates.
	if refusalOf(err) != nil && !slices.Equal(b.before.Live.Records, b.before.Next.Records) {
		err = b.checkOn(ctx, b.outlook, saved, b.before.Next, b.changes)
	}
	entries, full := prepared()
	switch {
	case errors.Is(err, publish.ErrReplayTimeout):
		return b.delayAll(delayReplay)
	case err != nil:
		return err
	case full != nil:
		return b.delayAll(delayFull)
	}
	b.entries = entries
	return nil
}

// entriesToLog returns the final form of the batch's entries, or ErrTooLarge if the log has no room.
func (b *batch) entriesToLog() (zonedns.Entries, error) {
	entries := b.entries
	// Updates that have to wait stay apart, so that they can be merged by name or cancelled.
	noneWaits := !b.held && len(entries) == len(b.changes)
	if noneWaits && b.inBurst() {
		entries = dnsupdate.Combine(b.before.Next, entries, b.changes)
	}
	if len(entries) > 0 && !b.appendTo(new(b.row.State), entries) {
		return nil, zonedns.ErrTooLarge
	}
	return entries, nil
}

func (b *batch) delayAll(why string) error {
	for _, u := range b.updates {
		// It may have changed nothing only because it repeats an update that now has to wait.
		if u.effect != nil && u.change == nil {
			return errSplit
		}
	}
	for _, c := range b.changes {
		c.Delay = why
	}
	b.entries = nil
	return nil
}

// appendTo adds entries to the log of s, and reports whether they fit.
func (b *batch) appendTo(s *zonedns.State, entries zonedns.Entries) bool {
	settled, _ := b.outcomes.Settle(s.Updates.Entries)
	s.Updates.Entries = withoutDelivered(settled, b.nodes, time.Time{})
	s.Accept(entries, b.now)
	if s.LogFits() {
		return true
	}
	s.Updates.Entries = withoutDelivered(s.Updates.Entries, b.nodes, b.now.Add(-deliveryGrace))
	return s.LogFits()
}

// changesToQueue returns the changes of the batch's entries and of its delayed updates, in order.
func (b *batch) changesToQueue() (changes []*change.Change) {
	for _, c := range b.changes {
		if c.Delay != "" {
			changes = append(changes, c)
			continue
		}
		at := slices.IndexFunc(b.entries, func(e zonedns.Entry) bool { return e.ID == c.ID })
		if at < 0 { // it is a part of a combined entry
			continue
		}
		if e := b.entries[at]; e.Combined {
			c.Message = "combined dynamic updates"
			c.Content.Zones[0].Ops = dnsupdate.OpsOf(e.Edits)
		}
		c.Log()
		changes = append(changes, c)
	}
	return changes
}

// commit stores the batch, and completes the results of its updates.
func (b *batch) commit(ctx context.Context) error {
	in := Intake{Zone: b.row.Zone, After: b.outlook.Newest, Changes: b.changesToQueue()}
	var effects []*dnsupdate.Effect
	for _, u := range b.updates {
		if c := u.change; c != nil && c.Delay != "" {
			u.waitsFor = c.ID
		}
		if u.effect != nil && u.effect.ChangesChallenges() {
			effects = append(effects, u.effect)
			in.Audit = append(in.Audit, b.challengeEntry(u))
		}
		if u.evaluated && u.mac != "" {
			expires := b.states.clock.DatabaseNow().Add(receiptLifetime)
			in.Receipts = append(in.Receipts, Receipt{MAC: u.mac, Rcode: rcodeOf(u.err), Change: u.waitsFor, Expires: expires, Replaces: u.again})
		}
	}
	if b.inBurst() && !b.held {
		b.queue.Postpone(b.entries)
	}
	r, err := b.states.accept(ctx, b.outlook.Zone, in, func(r *zonedns.Row, now time.Time) error {
		if b.early && r.Sequence != b.row.Sequence { // a client may have seen the newer state
			return model.ErrConflict
		}
		sameKeys := r.Stamp() == b.row.Stamp()
		if !sameKeys || !slices.EqualFunc(r.Challenges, b.row.Challenges, zonedns.Challenge.Same) {
			return model.ErrConflict
		}
		if !b.oldNodes && len(b.entries)+len(effects) > 0 {
			b.appendTo(&r.State, b.entries) // check has found room, and the limit has a margin
		}
		for _, e := range effects {
			if err := e.Apply(&r.State, now); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, u := range b.updates {
		u.res.Serial, u.res.Log = r.Head.Serial, r.Updates.Lineage.Last()
		changesNothing := u.change == nil && (u.effect == nil || !u.effect.ChangesChallenges())
		if changesNothing { // the live version may be what has its records
			u.res.Epoch, u.res.Generation = b.outlook.Epoch, b.outlook.Generation
		}
	}
	return nil
}

func (b *batch) challengeEntry(u *update) model.AuditEntry {
	a := b.audit.Entry(u.by.Principal(), u.zone.Workspace, "zone.challenge", u.zone.Name.String())
	a.Detail = model.AuditDetail(map[string]any{"added": describe(u.effect.Added), "removed": describe(u.effect.Removed)})
	return a
}

// describe lists challenges for the audit log.
func describe(challenges []zonedns.Challenge) string {
	var lines []string
	for _, c := range challenges {
		lines = append(lines, c.Name.String()+" TXT "+c.Value)
	}
	return safetext.Clip(strings.Join(lines, ", "), model.MaxMessage)
}

// rcodeOf returns the response code for the result of an evaluation.
func rcodeOf(err error) int {
	if code, ok := errors.AsType[dnsupdate.Error](err); ok {
		return int(code)
	}
	if err != nil {
		return dns.RcodeRefused
	}
	return dns.RcodeSuccess
}
