package authority

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/dnsupdate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// The reasons why nodes serve an update only once its change is published.
const (
	delayFull     = "the zone has too many unpublished updates"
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

	now      time.Time
	receipts map[string]Receipt

	// view is the zone with the updates that are evaluated so far.
	view dnsupdate.View
	// delayed holds the names of the updates that wait for their turn. No later update may pass those.
	delayed dnsupdate.Names
	changes []*change.Change
	entries zonedns.Entries
}

// accept decides the updates of one zone in order, and sets their outcomes.
func (s *Updates) accept(ctx context.Context, updates []*update) {
	err := model.ErrConflict
	for errors.Is(err, model.ErrConflict) && ctx.Err() == nil {
		b := &batch{Updates: s, updates: updates, delayed: dnsupdate.Names{}}
		err = b.run(ctx)
	}
	if errors.Is(err, errSplit) {
		s.accept(ctx, updates[:len(updates)/2])
		s.accept(ctx, updates[len(updates)/2:])
		return
	}
	for _, u := range updates {
		if err != nil {
			u.outcome = outcome{err: err}
		}
		close(u.decided)
	}
}

func (b *batch) run(ctx context.Context) error {
	if err := b.read(ctx); err != nil {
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
func (b *batch) read(ctx context.Context) (err error) {
	b.basis, err = b.readBasis(ctx, b.updates[0].in.Zone)
	if err != nil {
		return err
	}
	o := b.outlook
	b.view = b.before
	b.view.Live = withOwnRecords(b.before.Live)
	b.view.Next = withOwnRecords(b.before.Next)
	b.view.Acknowledged = nil
	if own := b.before.Acknowledged; own != b.before.Next {
		b.view.Acknowledged = withOwnRecords(own)
	}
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
	if refusalOf(err) != nil {
		u.ops = message.Intent()
	}
	if err != nil {
		return err
	}
	if err := effect.Apply(b.view.State, time.Now()); err != nil {
		return err
	}
	u.effect, u.ops = effect, effect.Ops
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
	if b.delayed.HasAny(edits) || dnsupdate.MayApply(b.view.Live, u.by.Key.Grant, c.Content.Zones[0].NamedItems()) != nil {
		c.Delay = delayFollower
		b.delayed.Add(edits)
	} else {
		b.entries = append(b.entries, zonedns.Entry{ID: c.ID, Key: u.by.Key.Created, Edits: edits})
		c.Content.Zones[0].Found = change.ValuesIn(b.view.Live, u.effect.Ops)
		zonedns.ApplyInPlace(b.view.Live, edits)
	}
	zonedns.ApplyInPlace(b.view.Next, edits)
	if b.view.Acknowledged != nil {
		zonedns.ApplyInPlace(b.view.Acknowledged, edits)
	}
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
	saved, err := b.queue.ReadSaved(ctx, b.outlook.Zone.Workspace)
	if err != nil {
		return err
	}
	err = b.checkOn(ctx, b.outlook, saved, b.before.Live, b.changes)
	// A delayed update may make room for these. A person's waiting change could still be cancelled.
	ahead := b.before.Acknowledged
	if refusalOf(err) != nil && !slices.Equal(b.before.Live.Records, ahead.Records) {
		err = b.checkOn(ctx, b.outlook, saved, ahead, b.changes)
	}
	switch {
	case errors.Is(err, publish.ErrReplayTimeout):
		return b.delayAll(delayReplay)
	case err != nil:
		return err
	case len(b.entries) > 0 && !b.appendTo(new(b.row.State), b.entries):
		return b.delayAll(delayFull)
	}
	return nil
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

// commit stores the batch, and completes the results of its updates.
func (b *batch) commit(ctx context.Context) error {
	in := Intake{Zone: b.row.Zone, After: b.outlook.Newest, Changes: b.changes}
	var effects []*dnsupdate.Effect
	for _, u := range b.updates {
		if u.change != nil {
			b.complete(u)
		}
		if u.effect != nil {
			for _, records := range u.effect.Restated {
				in.Restated = append(in.Restated, RestatedSet{Key: u.by.Key.Name, Records: records})
			}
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
	r, err := b.states.accept(ctx, b.outlook.Zone, in, func(r *zonedns.Row, now time.Time) error {
		sameKeys := r.Stamp() == b.row.Stamp()
		if !sameKeys || !slices.EqualFunc(r.Challenges, b.row.Challenges, zonedns.Challenge.Same) {
			return model.ErrConflict
		}
		if len(b.entries)+len(effects) > 0 {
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
	if zonedns.Crowded(r.Updates.Entries) {
		b.queue.FoldSoon()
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

// complete prepares the change of an accepted update for the queue.
func (b *batch) complete(u *update) {
	c := u.change
	content := &c.Content.Zones[0]
	if c.Delay == "" {
		c.Log()
		content.JoinsDrafts = b.outlook.appliesAny(content.Ops) // if that apply fails, its draft remains
		return
	}
	u.waitsFor = c.ID
	content.JoinsDrafts = true // editors do not see a delayed update
	change.DropConditions(c)   // a waiting change must not fail what the client was told has succeeded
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
