package fleet

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

// mayReplace reports whether a node that is behind l may be offered another version. It may not while
// its own could be one that the database has lost; see live.State.AccountsFor.
func (s *Delivery) mayReplace(ctx context.Context, p *model.Principal, l *live.View, q *nodeproto.Poll) (bool, error) {
	at := live.Position{Epoch: q.Epoch, Generation: q.Generation}
	// The nodes of the first release send no hash, and cannot send a version back.
	identified := q.Generation != 0 && q.ContentHash != ""
	if !identified || !live.Newer(l.Epoch, l.Generation, q.Epoch, q.Generation) || s.reports.isCleared(p.NodeID, at) {
		return true, nil
	}
	return s.state.AccountsFor(ctx, l, at, live.Content{Version: q.Have, Hash: q.ContentHash})
}

// examine takes an acknowledgement of something that the history does not list. It returns ErrNodeAhead
// if that is a lost version which l has overtaken. Otherwise it unblocks the node's polls.
func (s *Delivery) examine(ctx context.Context, p *model.Principal, l *live.View, a nodeproto.Ack) error {
	at := live.Position{Epoch: a.Epoch, Generation: a.Generation}
	// A held node usually names the version before its hold, although it has installed later ones.
	namesHold := a.Held && s.reports.polled(p.NodeID) != at
	if namesHold || a.ContentHash == l.Hash {
		return nil
	}
	undecided, err := s.state.Examine(ctx, *p, l, a.Activation)
	switch {
	case err != nil:
		return err
	case !undecided:
		s.reports.setCleared(p, at)
	case live.Newer(l.Epoch, l.Generation, a.Epoch, a.Generation):
		s.reports.setCleared(p, live.Position{})
		s.foundAhead(p, l, a.Epoch, a.Generation, a.Version)
		s.reports.setBelieved(p, a.Activation)
		return fmt.Errorf("node %s serves version %d, which the database has lost: %w", p.NodeName, a.Version, model.ErrNodeAhead)
	}
	return nil
}

func (r *Reports) setCleared(p *model.Principal, at live.Position) {
	now := r.clock.DatabaseNow()
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.node(p.NodeID); h != nil {
		r.touch(h, p.From, now) // or the entry of a node that has not polled yet would be forgotten
		h.cleared = at
	}
}

func (r *Reports) isCleared(id string, at live.Position) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.nodes[id]
	return h != nil && h.cleared == at
}
