package live

import (
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/archive"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
)

// A node refuses a version that is older than its own, but a node without a configuration has nothing to
// compare with. Suppose that version 5 adds a password, and a failover returns the database to version 4.
// A new node would install 4, and serve the page to everyone. So it gets nothing while the other nodes
// serve a lost version, or may do so.

var (
	errAwaitsReports = fmt.Errorf("%w: the database was restored, and not all nodes have reported what they serve; "+
		"let them connect, or run gdn recover --bump-epoch if they are lost", nodeproto.ErrRecoveryPending)
	errAwaitsChoice      = fmt.Errorf("%w: %s", nodeproto.ErrRecoveryPending, LossAdvice)
	errAwaitsPublication = fmt.Errorf("%w: other nodes may still serve the lost version; run gdn plan, and then gdn apply",
		nodeproto.ErrRecoveryPending)
)

// CheckFirstConfig returns an error if a node that serves nothing must not get l.
func (s *State) CheckFirstConfig(ctx context.Context, node model.Principal, l *View) error {
	// A standalone server cannot start without its own node. After a restore, --visitors off closes it.
	if node.NodeName == s.Restore.builtIn {
		return nil
	}
	// This precedes the search for a loss, because recording one ends the hold.
	holding := s.Restore.Holding()
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	// Nodes must be able to start while the database is down, so an error leaves the last result in force.
	platform, _ := s.platformReads.Do(ctx, s.CheckedPlatform)
	switch {
	case platform.Ahead != nil, s.AwaitsRecovery(), s.HistoryLost(l.EpochNow):
		return errAwaitsChoice
	case holding:
		return errAwaitsReports
	case l.Epoch >= max(l.EpochNow, platform.Epoch):
		return nil
	}
	return s.checkNothingNewer(ctx, l)
}

// checkNothingNewer applies between a recovery and its publication. If all nodes were lost with the
// database, no newer version is known, and l is all there is.
func (s *State) checkNothingNewer(ctx context.Context, l *View) error {
	stored, err := s.archive.Copy(ctx)
	if err != nil {
		return err
	}
	var sentBack seal.SignedActivation
	if stored != nil {
		sentBack = stored.Artefact.Activation
	}
	lost, err := s.archive.Lost(ctx, sentBack)
	if err != nil {
		return err
	}
	isOlder := archive.PositionOf(lost).Before(archive.Position{Epoch: l.Epoch, Generation: l.Generation})
	if isOlder || lost.ContentHash == l.Hash {
		return nil
	}
	return errAwaitsPublication
}
