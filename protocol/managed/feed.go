package managed

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/seal"
)

// maxCachedPages limits the signed pages in memory. Nodes that are up to date share one or two.
const maxCachedPages = 16

// Page is a consistent read of the stored records, in sequence order.
type Page struct {
	Platform string
	Epoch    uint64
	Records  []seal.ManagedRecord
}

// Reader reads the stored records.
type Reader interface {
	// RecordsAfter returns up to limit records whose sequence number is greater than after.
	RecordsAfter(ctx context.Context, after uint64, limit int) (Page, error)
}

// Feed responds to polls. It is safe for concurrent use.
type Feed struct {
	store Reader
	key   seal.SigningKey
	keyID seal.KeyID
	now   func() time.Time
	head  watch.Value[head]
}

// head caches pages for as long as the database has this epoch and sequence number.
type head struct {
	epoch, sequence uint64

	mu    sync.Mutex // held while reading, so that nodes share one query
	pages map[uint64]*signedPage
}

type signedPage struct {
	batch   seal.ManagedBatch // without nonce and time
	records []byte
}

// NewFeed returns a feed that signs with key.
func NewFeed(store Reader, key seal.SigningKey, now func() time.Time) *Feed {
	f := &Feed{store: store, key: key, keyID: key.ID(), now: now}
	f.head.Store(new(head))
	return f
}

// Observe notes the database's epoch and newest sequence number. A change wakes waiting polls.
func (f *Feed) Observe(epoch, sequence uint64) {
	if h := f.head.Load(); h.epoch != epoch || h.sequence != sequence {
		f.head.Store(&head{epoch: epoch, sequence: sequence})
	}
}

// Sequence returns the last observed sequence number, which is 0 if no record was ever written.
func (f *Feed) Sequence() uint64 { return f.head.Load().sequence }

// Poll returns the response to q. If the node is up to date, Poll first waits for a change, for
// q.Wait to pass or for ctx to be done.
func (f *Feed) Poll(ctx context.Context, q Poll) ([]byte, error) {
	h := f.head.Load()
	p, err := f.pageFor(ctx, h, q.After)
	if err == nil && q.After == (Position{p.batch.Platform, p.batch.Epoch, f.keyID, p.batch.To}) {
		select {
		case <-f.head.Changed(h):
			p, err = f.pageFor(ctx, f.head.Load(), q.After)
		case <-time.After(min(time.Duration(q.Wait)*time.Second, MaxWait)):
		case <-ctx.Done():
		}
	}
	if err != nil {
		return nil, err
	}
	batch := p.batch
	batch.Nonce, batch.IssuedAt = q.Nonce, f.now()
	signed, err := seal.SignManagedBatch(f.key, batch)
	if err != nil {
		return nil, err
	}
	return slices.Concat([]byte(signed+"\n"), p.records), nil
}

// pageFor starts from the beginning after a key rotation, so that the node's stored records remain
// verifiable, and after a recovery.
func (f *Feed) pageFor(ctx context.Context, h *head, at Position) (*signedPage, error) {
	if at.KeyID == f.keyID {
		p, err := f.page(ctx, h, at.Sequence)
		if err != nil || p.batch.Platform == at.Platform && p.batch.Epoch == at.Epoch {
			return p, err
		}
	}
	return f.page(ctx, h, 0)
}

func (f *Feed) page(ctx context.Context, h *head, after uint64) (*signedPage, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if p := h.pages[after]; p != nil {
		return p, nil
	}
	stored, err := f.store.RecordsAfter(ctx, after, MaxBatch)
	if err != nil {
		return nil, err
	}
	p := &signedPage{batch: seal.ManagedBatch{
		Platform: stored.Platform, Epoch: stored.Epoch, After: after, To: after, More: len(stored.Records) == MaxBatch,
	}}
	for _, r := range stored.Records {
		signed, err := seal.SignManagedRecord(f.key, r)
		if err != nil {
			return nil, err
		}
		p.records, p.batch.To = append(append(p.records, signed...), '\n'), r.Sequence
	}
	p.batch.Records = digest(p.records)
	if h.pages == nil || len(h.pages) == maxCachedPages {
		h.pages = map[uint64]*signedPage{}
	}
	h.pages[after] = p
	return p, nil
}
