package joining

import (
	"context"
	"time"
)

// Listener is the node listener of this process. Open and Close may be repeated.
type Listener interface {
	Open() error
	Close()
	// Addresses returns each host:port at which other machines may reach the open listener.
	Addresses() []string
}

// linger is how long the listener stays open after the last token has expired. A late node then learns
// why it cannot join, instead of finding a closed port.
const linger = 24 * time.Hour

// Demand summarises all tokens.
type Demand struct {
	// Joined stays true when a node is removed, because it needs the listener to learn of that.
	Joined     bool
	LastExpiry time.Time // of the tokens that are not revoked
}

// Follow opens the listener while a token or a node needs it, and otherwise closes it. It reads the
// database only if the revision of the directory has changed.
func (s *Service) Follow(ctx context.Context, directory uint64) error {
	// Create holds the lock during a write, which must not delay the refresh.
	if s.cfg.Listener == nil || !s.mu.TryLock() {
		return nil
	}
	defer s.mu.Unlock()
	if s.demand == nil || s.directory != directory {
		demand, err := s.cfg.Store.Demand(ctx)
		if err != nil {
			return err
		}
		s.demand, s.directory = &demand, directory
	}
	expectsNode := s.cfg.Clock.DatabaseNow().Before(s.demand.LastExpiry.Add(linger))
	if !s.demand.Joined && !expectsNode && !s.awaitsUnknownNodes() {
		s.cfg.Listener.Close()
		return nil
	}
	err := s.cfg.Listener.Open()
	if err != nil && !s.failing {
		s.cfg.Log.Error("nodes that use gdn join cannot reach this control plane", "error", err)
	}
	s.failing = err != nil
	return nil
}

// afterRestore is how long a restored database listens for the nodes that joined after its backup.
const afterRestore = 24 * time.Hour

// awaitsUnknownNodes reports whether the listener is needed because of a restore. Closing it on a node
// that still polls would end the report of that node.
func (s *Service) awaitsUnknownNodes() bool {
	until := s.cfg.State.Restore.RestoredAt().Add(afterRestore)
	if !s.cfg.Clock.DatabaseNow().Before(until) {
		return s.cfg.Unknown.Polling()
	}
	if !s.announced {
		s.announced = true
		s.cfg.Log.Warn("the database was restored, so the node listener opens to hear nodes that joined after the backup; "+
			"GUARDYN_NODE_LISTEN=off prevents that", "until", until.UTC().Format(time.RFC3339))
	}
	return true
}
