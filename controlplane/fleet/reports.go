package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/dberr"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// Limits for buffering node reports.
const (
	// maxHeard limits the nodes tracked in memory. For additional nodes, polls are not recorded and
	// acks fail with ErrBusy.
	maxHeard = 100_000
	// maxNodeAudits limits the buffered audit entries. Further events are only logged.
	maxNodeAudits = 10_000
	// forgetAfter is how long an inactive node stays in memory.
	forgetAfter = 10 * time.Minute
	// repeatAfter is how long duplicate audit entries for a node are suppressed.
	repeatAfter = 10 * time.Minute
	// contactDelay is how old a stored contact may be while no other process could read it.
	contactDelay = time.Minute
	// recordTimeout is the timeout for writing one batch.
	recordTimeout = 10 * time.Second
)

// heard holds a node's latest reported state. It is guarded by Reports.mu.
type heard struct {
	id           string
	address      string
	seenAt       time.Time
	writtenAt    time.Time             // of the last write; zero if that failed, or had another address
	ack          *nodeproto.Ack        // not yet written
	trusted      []seal.KeyID          // last reported keys, sorted
	keysAudit    model.AuditEntry      // pending audit entry for a change to trusted
	freshAt      time.Time             // not yet written
	believed     seal.SignedActivation // accepted proof that the node is ahead
	dirty        bool                  // listed in Reports.dirty
	complaint    string                // last audited event, for deduplication
	complaintAt  time.Time
	aheadEpoch   uint64 // reported epoch when found to be ahead
	aheadGen     uint64
	aheadVersion uint64
	aheadHold    *nodeproto.AckError // describes the hold of a node that is ahead, if it has one
	polled       live.Position       // the activation named in the last poll
	cleared      live.Position       // an activation that the history lacks, but that proves no loss
	recheck      chan struct{}       // holds a pending request for nodeproto.Answer.Recheck
	boots        []string            // processes that acknowledged since bootsSince
	bootsSince   time.Time
}

// Reports buffers what nodes report, so that many reports can be written in one transaction.
type Reports struct {
	store Store
	clock *model.Clock

	mu      sync.Mutex
	nodes   map[string]*heard
	dirty   []*heard
	audits  []model.AuditEntry
	batch   *batch // acks awaiting the next write, or nil
	delayed bool   // FlushDue has put off a write

	contacts streak             // from any node
	stored   watch.Value[batch] // the last acks that were written

	writing chan struct{} // semaphore of capacity 1, held while writing
}

// NewReports returns an empty buffer.
func NewReports(store Store, clock *model.Clock) *Reports {
	return &Reports{store: store, clock: clock, writing: make(chan struct{}, 1)}
}

// batch tracks the write of a group of acks.
type batch struct {
	done chan struct{} // closed when the write finishes
	err  error         // valid after done is closed
}

// node returns the entry for id, creating it if necessary. It returns nil if the buffer is full.
// r.mu must be held.
func (r *Reports) node(id string) *heard {
	h := r.nodes[id]
	if h == nil && len(r.nodes) < maxHeard {
		if r.nodes == nil {
			r.nodes = make(map[string]*heard)
		}
		h = &heard{id: id, recheck: make(chan struct{}, 1)}
		r.nodes[id] = h
	}
	return h
}

// touch records contact from a node. r.mu must be held.
func (r *Reports) touch(h *heard, from string, at time.Time) {
	if at.After(h.seenAt) { // not a contact whose write is repeated
		r.contacts.extend(at, outageGap)
	}
	if from != h.address {
		h.writtenAt = time.Time{}
	}
	h.address, h.seenAt = from, at
	if !h.dirty {
		h.dirty = true
		r.dirty = append(r.dirty, h)
	}
}

// addUnwritten updates the nodes' last contact with what this process has not stored yet.
func (r *Reports) addUnwritten(nodes []model.Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range nodes {
		n := &nodes[i]
		// A delayed contact may have been written since nodes were read. The one before it looks like silence.
		if h := r.nodes[n.ID]; h != nil && (h.dirty || r.delayed) && h.seenAt.After(n.LastSeen) {
			n.LastSeen = h.seenAt
		}
	}
}

// saw records a poll.
func (r *Reports) saw(p *model.Principal, q *nodeproto.Poll, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.node(p.NodeID)
	if h == nil {
		return
	}
	r.touch(h, p.From, at)
	h.trusts(p, q.TrustedKeys, at)
	h.polled = live.Position{Epoch: q.Epoch, Generation: q.Generation}
}

// polled returns the activation that a node named in its last poll of this process.
func (r *Reports) polled(id string) live.Position {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.nodes[id]; h != nil {
		return h.polled
	}
	return live.Position{}
}

// proved records that a node was sent a freshness proof.
func (r *Reports) proved(p *model.Principal, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.node(p.NodeID); h != nil {
		r.touch(h, p.From, at)
		h.freshAt = at
	}
}

// trusts records the node's trusted keys. An empty list means that the node did not report them.
// Reports.mu must be held.
func (h *heard) trusts(p *model.Principal, ids []seal.KeyID, at time.Time) {
	if len(ids) == 0 || sameKeys(h.trusted, ids) {
		return
	}
	ids = slices.Clone(ids)
	slices.Sort(ids)
	h.trusted = slices.Compact(ids)
	h.keysAudit = model.AuditEntry{
		ID: model.NewID(), At: at.UTC(), Actor: model.Actor(*p), From: p.From, Action: actionNodeKeys, Target: p.NodeName, Outcome: model.OutcomeOf(nil),
		Detail: model.AuditDetail(map[string]any{"trusted_keys": h.trusted}),
	}
}

// sameKeys reports whether ids contains the same keys as sorted, in any order.
func sameKeys(sorted, ids []seal.KeyID) bool {
	for _, id := range ids {
		if _, found := slices.BinarySearch(sorted, id); !found {
			return false
		}
	}
	return len(sorted) == len(ids)
}

// acked buffers an ack and returns the batch that will persist it.
func (r *Reports) acked(p *model.Principal, a *nodeproto.Ack, at time.Time) (*batch, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.node(p.NodeID)
	if h == nil {
		return nil, fmt.Errorf("node %s: %w", p.NodeName, model.ErrBusy)
	}
	r.touch(h, p.From, at)
	if h.ack == nil || h.ack.Boot != a.Boot || h.ack.Sequence <= a.Sequence {
		h.ack = a // out-of-order acks are ignored
	}
	h.trusts(p, a.TrustedKeys, at)
	h.aheadEpoch, h.aheadGen, h.believed = 0, 0, "" // the node is no longer ahead
	if r.batch == nil {
		r.batch = &batch{done: make(chan struct{})}
	}
	return r.batch, nil
}

// complain queues an audit entry about a node unless it repeats the previous one, and reports
// whether it was new. Like all times here, at is in database time.
func (r *Reports) complain(p *model.Principal, complaint string, at time.Time, a model.AuditEntry) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.node(p.NodeID)
	if h == nil || h.complaint == complaint && at.Sub(h.complaintAt) < repeatAfter {
		return false
	}
	h.complaint, h.complaintAt = complaint, at
	r.touch(h, p.From, at)
	if len(r.audits) < maxNodeAudits {
		r.audits = append(r.audits, a)
	}
	return true
}

// wasAhead reports whether the node was already found to be ahead at this epoch and generation.
func (r *Reports) wasAhead(p *model.Principal, epoch, generation uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[p.NodeID]
	return h != nil && h.aheadEpoch == epoch && h.aheadGen == generation && generation != 0
}

// shows returns the activation with which a node was found to be ahead, or nil, and its version.
// Acknowledging a known activation clears it.
func (r *Reports) shows(id string) (_ *NodeAhead, version uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[id]
	if h == nil || h.aheadGen == 0 {
		return nil, 0
	}
	return &NodeAhead{Epoch: h.aheadEpoch, Generation: h.aheadGen, Proven: h.believed != ""}, h.aheadVersion
}

func (r *Reports) setAhead(p *model.Principal, epoch, generation, version uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.node(p.NodeID); h != nil {
		h.aheadEpoch, h.aheadGen, h.aheadVersion = epoch, generation, version
	}
}

// noteHold remembers whether a reports a hold, because the acknowledgement of a node that is ahead is
// not stored.
func (r *Reports) noteHold(p *model.Principal, a nodeproto.Ack) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.node(p.NodeID)
	if h == nil {
		return
	}
	h.aheadHold = nil
	if a.Held {
		h.aheadHold = a.Error
	}
}

// holdOf returns what noteHold has remembered, or nil.
func (r *Reports) holdOf(id string) *nodeproto.AckError {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.nodes[id]; h != nil {
		return h.aheadHold
	}
	return nil
}

// wasBelieved reports whether this proof from the node has already been processed.
func (r *Reports) wasBelieved(p *model.Principal, signed seal.SignedActivation) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[p.NodeID]
	return h != nil && h.believed == signed
}

func (r *Reports) setBelieved(p *model.Principal, signed seal.SignedActivation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.node(p.NodeID); h != nil {
		h.believed = signed
	}
}

// take removes and returns the pending reports. Unless all is set, it leaves nodes that have only
// polled for a later write. Nodes poll right after acknowledging, and recording those polls would
// delay other acks.
func (r *Reports) take(now time.Time, all bool) (reports []model.NodeReport, audits []model.AuditEntry, acks *batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	left := r.dirty[:0]
	reports = make([]model.NodeReport, 0, len(r.dirty))
	for _, h := range r.dirty {
		if !all && h.ack == nil {
			left = append(left, h)
			continue
		}
		rep := model.NodeReport{NodeID: h.id, Address: h.address, SeenAt: h.seenAt, Ack: h.ack, FreshAt: h.freshAt, Now: now}
		if h.keysAudit.ID != "" {
			rep.TrustedKeys, rep.KeysAudit = h.trusted, h.keysAudit
		}
		reports = append(reports, rep)
		h.writtenAt = now
		h.ack, h.keysAudit, h.freshAt, h.dirty = nil, model.AuditEntry{}, time.Time{}, false
	}
	clear(r.dirty[len(left):])
	audits, acks = r.audits, r.batch
	r.dirty, r.audits, r.batch = left, nil, nil
	if !all {
		return reports, audits, acks
	}
	for id, h := range r.nodes {
		if !h.dirty && now.Sub(h.seenAt) > forgetAfter {
			delete(r.nodes, id)
		}
	}
	return reports, audits, acks
}

// putBack requeues reports after a failed write, without overwriting newer data.
func (r *Reports) putBack(reports []model.NodeReport, audits []model.AuditEntry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rep := range reports {
		h := r.node(rep.NodeID)
		if h == nil {
			continue
		}
		h.writtenAt = time.Time{}
		if h.ack == nil {
			h.ack = rep.Ack
		}
		if h.freshAt.IsZero() {
			h.freshAt = rep.FreshAt
		}
		if h.keysAudit.ID == "" && rep.KeysAudit.ID != "" && slices.Equal(h.trusted, rep.TrustedKeys) {
			h.keysAudit = rep.KeysAudit
			h.keysAudit.ID = model.NewID() // see below
		}
		if !h.dirty {
			r.touch(h, rep.Address, rep.SeenAt)
		}
	}
	for _, a := range audits {
		if len(r.audits) == maxNodeAudits {
			break
		}
		// Use a new ID, because the write may have committed despite the error.
		a.ID = model.NewID()
		r.audits = append(r.audits, a)
	}
}

// Flush writes all pending node reports.
func (r *Reports) Flush(ctx context.Context) error { return r.flushAck(ctx, nil) }

// FlushDue is like Flush, but puts off mere contacts while no other process uses the database. This one
// takes them from memory.
func (r *Reports) FlushDue(ctx context.Context) error {
	if idle.FromContext(ctx).Alone() && r.delayContacts(r.clock.DatabaseNow()) {
		return nil
	}
	return r.Flush(ctx)
}

// delayContacts reports whether every pending write can wait.
func (r *Reports) delayContacts(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	isDue := func(h *heard) bool {
		hasNews := h.ack != nil || h.keysAudit.ID != "" || !h.freshAt.IsZero()
		return hasNews || now.Sub(h.writtenAt).Abs() >= contactDelay
	}
	if len(r.audits) > 0 || slices.ContainsFunc(r.dirty, isDue) {
		return false
	}
	r.delayed = true
	return true
}

// flushForReading is Flush before a listing, which must still work when the disk is full.
func (r *Reports) flushForReading(ctx context.Context) error {
	if err := r.Flush(ctx); !errors.Is(err, dberr.ErrDisk) {
		return err
	}
	return nil
}

// flushAck waits until b is written and returns the write's error. If b is nil, it writes all
// pending reports. Callers that arrive during a write share the next one (group commit).
func (r *Reports) flushAck(ctx context.Context, b *batch) error {
	var done chan struct{} // a nil channel blocks forever
	if b != nil {
		done = b.done
	}
	select {
	case r.writing <- struct{}{}:
		defer func() { <-r.writing }()
	case <-done:
		return b.err
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-done:
		return b.err
	default:
	}
	reports, audits, acks := r.take(r.clock.DatabaseNow(), b == nil)
	var err error
	if len(reports) > 0 || len(audits) > 0 {
		err = r.recordNodes(ctx, reports, audits)
	}
	if acks != nil {
		acks.err = err
		close(acks.done)
		if err == nil {
			r.stored.Store(acks)
		}
	}
	return err
}

func (r *Reports) recordNodes(ctx context.Context, reports []model.NodeReport, audits []model.AuditEntry) error {
	// Other callers depend on this write, so ignore this caller's cancellation.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	if err := r.store.RecordNodes(ctx, reports, audits); err != nil {
		r.putBack(reports, audits)
		return fmt.Errorf("saving node status: %w", err)
	}
	return nil
}
