package fleet

import (
	"context"
	"fmt"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxStatements is the capacity of the signed purge statement cache, which is keyed by log
// position. Up-to-date nodes share one or two positions.
const maxStatements = 16

// purgeHead is an immutable record of the last known end of the purge log.
type purgeHead struct {
	mark seal.PurgeMark
	text string // mark.String()
}

// PurgeLog serves purges to nodes. It caches the head of the log and recently signed statements.
type PurgeLog struct {
	store Store
	clock *model.Clock
	count *model.Counters
	keys  *live.Keys
	state *live.State

	head watch.Value[purgeHead]
	mu   sync.Mutex // serializes refreshes of head

	reads model.SharedCall[purgeReading]

	stMu       sync.Mutex // held while building a statement
	of         purgeReading
	statements map[string]string // keyed by starting position; valid for the state in of
}

// purgeReading is the platform state that a purge statement depends on.
type purgeReading struct {
	platform string
	epoch    uint64
	head     seal.PurgeMark
}

// Sequence returns the number of the newest purge in memory, or 0.
func (s *PurgeLog) Sequence() uint64 {
	if h := s.head.Load(); h != nil {
		return h.mark.Sequence
	}
	return 0
}

// Follow refreshes the cached head if it differs from end, and wakes waiting polls.
func (s *PurgeLog) Follow(ctx context.Context, end seal.PurgeMark) error {
	if h := s.head.Load(); h != nil && h.mark == end {
		return nil
	}
	_, err := s.refreshPurges(ctx)
	return err
}

// refreshPurges reloads the head of the purge log. The result is at least as recent as the call.
func (s *PurgeLog) refreshPurges(ctx context.Context) (*purgeHead, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rev, err := s.state.Revisions(ctx)
	if err != nil {
		return nil, err
	}
	old := s.head.Load()
	if old != nil && old.mark == rev.Purges {
		return old, nil
	}
	h := &purgeHead{mark: rev.Purges, text: rev.Purges.String()}
	s.head.Store(h)
	return h, nil
}

// purgesFor returns the purge log head to report in response to q, or nil for none. It ignores
// store errors so that they cannot block configuration delivery.
func (s *PurgeLog) purgesFor(ctx context.Context, q *nodeproto.Poll) *purgeHead {
	if q.Purged == "" {
		return nil
	}
	h := s.head.Load()
	if h != nil {
		m, err := seal.ParsePurgeMark(q.Purged)
		if err != nil || m.Sequence <= h.mark.Sequence {
			return h
		}
	}
	// The node may have received a newer head from another process.
	if now, err := s.refreshPurges(ctx); err == nil {
		return now
	}
	return h
}

// Statement returns a signed statement of the purges that follow the position after, which is nil
// if the node has no position yet. The caller must be a node.
func (s *PurgeLog) Statement(ctx context.Context, p model.Principal, after *seal.PurgeMark) (string, error) {
	if err := model.RequireNode(p); err != nil {
		return "", err
	}
	if after != nil {
		if err := after.Validate(); err != nil {
			return "", model.Malformed("", "after", "purges_malformed", "%v", err)
		}
	}
	now, err := s.reads.Do(ctx, s.readPurges)
	if err != nil {
		return "", err
	}
	statement, err := s.purgeStatement(ctx, now, after)
	if err != nil {
		return "", fmt.Errorf("reading purges for node %s: %w", p.NodeName, err)
	}
	s.count.PurgeAnswers.Add(1)
	return statement, nil
}

func (s *PurgeLog) readPurges(ctx context.Context) (purgeReading, error) {
	platform, err := s.store.Platform(ctx)
	if err != nil {
		return purgeReading{}, fmt.Errorf("reading the platform state: %w", err)
	}
	h, err := s.refreshPurges(ctx)
	if err != nil {
		return purgeReading{}, err
	}
	return purgeReading{platform.ID, platform.Epoch, h.mark}, nil
}

// purgeStatement returns the signed statement for nodes at the mark after. Statements are cached
// for one reading only, because the log can become shorter in a failover.
func (s *PurgeLog) purgeStatement(ctx context.Context, now purgeReading, after *seal.PurgeMark) (string, error) {
	s.stMu.Lock()
	defer s.stMu.Unlock()
	if s.of != now {
		s.of, s.statements = now, nil
	}
	place := nodeproto.NoPurges
	if after != nil {
		place = after.String()
	}
	if st, ok := s.statements[place]; ok {
		return st, nil
	}
	st := seal.PurgeStatement{Platform: now.platform, Epoch: now.epoch, After: after, IssuedAt: s.clock.Now()}
	from := now.head
	if after != nil {
		from = *after
	}
	b, err := s.store.PurgesAfter(ctx, from, seal.MaxPurges, seal.MaxPurgesBytes)
	if err != nil {
		return "", err
	}
	if after == nil || !b.Known {
		st.Floor, st.To = true, b.Head
	} else {
		st.To = *after
		st.Purges = make([]zone.Purge, len(b.Rows))
		for i, r := range b.Rows {
			st.Purges[i], st.To = r.Purge, r.Mark()
		}
		st.More = st.To != b.Head
	}
	signed, err := seal.SignPurges(s.keys.Signing, st)
	if err != nil {
		return "", err
	}
	if b.Head == s.of.head { // do not cache if the log has grown since
		if s.statements == nil || len(s.statements) >= maxStatements {
			s.statements = make(map[string]string)
		}
		s.statements[place] = signed
	}
	return signed, nil
}
