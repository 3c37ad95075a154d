package live

import (
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/seal"
)

// Limits on the payloads retained as dictionaries for delta compression.
const (
	// maxDictionaries is the number of recent payloads retained, including the live one. A node
	// with an older payload receives the full snapshot.
	maxDictionaries = 4
	// maxDictionaryBytes limits the total size of retained payloads, excluding the live one. The
	// previous payload is retained whatever its size.
	maxDictionaryBytes = 64 << 20
)

// Codings caches deltas of the live payload against the payloads that nodes may have. It holds at
// most maxDictionaries deltas, none larger than the live payload. Lookups take no lock because
// thousands of nodes fetch at once.
type Codings struct {
	key    seal.SigningKey // zero if another key signed target; nodes would reject our deltas
	target seal.Sealed
	with   []*coding // immutable; newest first, starting with target

	mu        sync.Mutex
	candidate *Codings // for the newest rollout candidate that may replace target
}

// coding is the delta of the target against one payload, computed on first use.
type coding struct {
	id     seal.DictionaryID
	sealed seal.Sealed

	once  sync.Once
	value *seal.Coding // nil if the delta is not worth sending
}

// newCodings returns the delta cache for a new live payload, reusing dictionaries from old, which
// may be nil. Most nodes have the previous live payload, so that delta is computed here, before
// nodes are notified.
func newCodings(k seal.SigningKey, target seal.Sealed, old *Codings) *Codings {
	if old != nil && old.target.Signature == target.Signature {
		return old // another activation of the same bytes
	}
	c := &Codings{target: target}
	if k.ID() == target.KeyID {
		c.key = k
	}
	c.add(seal.DictionaryOf(target.Payload), target)
	if old == nil {
		return c
	}
	left := maxDictionaryBytes
	for i, d := range old.with {
		left -= len(d.sealed.Payload)
		if overBudget := i > 0 && left < 0; overBudget || len(c.with) == maxDictionaries {
			break
		}
		c.add(d.id, d.sealed)
	}
	if len(old.with) > 0 {
		c.Get(old.with[0].id)
	}
	return c
}

// add registers a payload as a dictionary.
func (c *Codings) add(id seal.DictionaryID, sealed seal.Sealed) {
	if id != (seal.DictionaryID{}) && c.find(id) == nil {
		c.with = append(c.with, &coding{id: id, sealed: sealed})
	}
}

// Has reports whether the payload id is retained as a dictionary.
func (c *Codings) Has(id seal.DictionaryID) bool { return c.find(id) != nil }

func (c *Codings) find(id seal.DictionaryID) *coding {
	for _, d := range c.with {
		if d.id == id {
			return d
		}
	}
	return nil
}

// retained returns the payload of a version, if it is among the dictionaries. c may be nil.
func (c *Codings) retained(row *model.SnapshotRow) (seal.Sealed, bool) {
	if c == nil {
		return seal.Sealed{}, false
	}
	for _, d := range c.with {
		if model.Describes(row, &d.sealed) {
			return d.sealed, true
		}
	}
	return seal.Sealed{}, false
}

// Get returns the delta against dictionary id, or nil if the dictionary is unknown or the delta
// saves nothing. Concurrent callers wait for a single computation.
func (c *Codings) Get(id seal.DictionaryID) *seal.Coding {
	if c == nil || c.key.IsZero() || id == (seal.DictionaryID{}) {
		return nil
	}
	d := c.find(id)
	if d == nil {
		return nil
	}
	d.once.Do(func() {
		if v, err := seal.EncodeWithID(c.key, c.target.Payload, d.sealed.Payload, d.id); err == nil {
			d.value = &v
		}
	})
	return d.value
}

// Successor returns the delta cache for a rollout candidate, which all members share.
func (c *Codings) Successor(k seal.SigningKey, target seal.Sealed) *Codings {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.candidate == nil || c.candidate.target.Signature != target.Signature {
		c.candidate = newCodings(k, target, c)
	}
	return c.candidate
}
