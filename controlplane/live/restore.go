package live

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/sys/idle"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// CodeUnreported is the problem code of ErrUnreported.
const CodeUnreported = string(problem.NodesUnreported)

// ErrUnreported means that nothing can be published, because nodes may be ahead of a restored database.
var ErrUnreported = errors.New("the database was restored, so publishing waits until the nodes have reported what they serve; " +
	"let them connect, which takes up to two minutes, or gdn join ADDRESS on each if the address is new; " +
	"if they are lost, have an operator run gdn recover --bump-epoch")

const (
	// stragglerTime is how long the other nodes are awaited once the first has shown that the control
	// plane is reachable. It exceeds their longest retry delay.
	stragglerTime = nodeproto.MaxBackoff + 10*time.Second
	// A request waits for reportWait, and looks for new reports every reportPoll.
	reportWait = 15 * time.Second
	reportPoll = 200 * time.Millisecond
	// identityInterval is how often the database is identified while no node is unreported.
	identityInterval = 10 * time.Second
)

// RecoveryProblem returns the step of a recovery from a restore that is still open, if any. row is the
// live version, or nil. holding is the result of [RestoreGuard.Holding].
func RecoveryProblem(platform model.Platform, row *model.SnapshotRow, holding bool) (_ problem.Code, found bool) {
	switch {
	case platform.Ahead != nil:
		return problem.HistoryLost, true
	case holding:
		return problem.NodesUnreported, true
	case row != nil && row.Epoch != platform.Epoch:
		return problem.RecoveryIncomplete, true
	}
	return "", false
}

// actionReplaced is the audit log action for a failover or a restore.
const actionReplaced = "database.replaced"

// RestoreStore records which nodes have reported since the database was restored.
type RestoreStore interface {
	// Identify records which copy of the database this is. If it was another one before, every node that
	// has ever connected becomes unreported, unless the caller has verified the history itself. Of all
	// processes, only the one that records the new copy gets replaced, and appends entry to the audit log.
	Identify(ctx context.Context, verified bool, entry model.AuditEntry) (replaced bool, _ error)
	// Progress returns only RestoredAt if no node is unreported.
	Progress(ctx context.Context) (RestoreProgress, error)
	// MarkReported also sets FirstReport, unless that is set or at is zero.
	MarkReported(ctx context.Context, nodes []string, at time.Time) error
}

// RestoreProgress describes the wait for nodes after a restore.
type RestoreProgress struct {
	Unreported  map[string]bool // by node ID
	FirstReport time.Time
	RestoredAt  time.Time // zero if the database was never restored
	// Held ends when the epoch is raised, or when a node proves a loss, which also stops signing.
	Held bool
}

// RestoreGuard keeps a restored database from signing activations before nodes have reported. What it
// published in the meantime would conflict with the changes that only they have.
type RestoreGuard struct {
	store RestoreStore
	clock *model.Clock
	log   *slog.Logger
	audit *access.AuditLog
	// builtIn names the node in this process. Its report does not show that other machines can connect.
	builtIn string

	heard    sync.Map                        // whether each node that is not ahead starts stragglerTime, by ID, until that is stored
	progress atomic.Pointer[RestoreProgress] // nil before the first read
	reads    model.SharedCall[struct{}]
	followed time.Time // only Follow uses it
}

// Heard records that a node serves nothing that the database lacks. A node that has lost its disk
// reports version 0. That says nothing about the fleet's version, so it does not start stragglerTime.
func (g *RestoreGuard) Heard(node model.Principal, version uint64) {
	if p := g.progress.Load(); p == nil || p.Unreported[node.NodeID] {
		g.heard.Store(node.NodeID, node.NodeName != g.builtIn && version != 0)
	}
}

// Unreported reports whether the node's stored reports come from a backup.
func (g *RestoreGuard) Unreported(nodeID string) bool {
	p := g.progress.Load()
	return p != nil && p.Unreported[nodeID]
}

// RestoredAt returns when the last restore was noticed, or the zero time.
func (g *RestoreGuard) RestoredAt() time.Time {
	return model.Given(g.progress.Load(), RestoreProgress{}).RestoredAt
}

// Holding reports whether signing was held at the last read.
func (g *RestoreGuard) Holding() bool {
	p := g.progress.Load()
	return p != nil && p.Held
}

// Update brings Holding up to date. It reads the store only the first time, and during a hold.
func (g *RestoreGuard) Update(ctx context.Context) error {
	if g.settled() {
		return nil
	}
	return g.refresh(ctx)
}

func (g *RestoreGuard) settled() bool { return g.progress.Load() != nil && !g.Holding() }

// Check returns ErrUnreported while signing is held.
func (g *RestoreGuard) Check(ctx context.Context) error {
	err := g.Update(ctx)
	if err == nil && g.Holding() {
		return ErrUnreported
	}
	return err
}

// Await is like Check, but first gives the nodes some time.
func (g *RestoreGuard) Await(ctx context.Context) error { return g.AwaitFor(ctx, reportWait) }

// AwaitFor is Await with another time limit.
func (g *RestoreGuard) AwaitFor(ctx context.Context, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for {
		err := g.Check(ctx)
		mayPass := errors.Is(err, ErrUnreported) && time.Now().Before(deadline)
		if !mayPass || !wait.Sleep(ctx, reportPoll) {
			return err
		}
	}
}

// Follow stores the nodes' reports, and notices a new identity. It must not be called concurrently.
func (g *RestoreGuard) Follow(ctx context.Context) error {
	p := g.progress.Load()
	allReported := p != nil && len(p.Unreported) == 0
	// Only another program can replace the database, and none is using it while this process is alone.
	sameCopy := time.Since(g.followed) < identityInterval || idle.FromContext(ctx).Alone()
	if allReported && sameCopy {
		return nil
	}
	g.followed = time.Now()
	return g.refresh(ctx)
}

func (g *RestoreGuard) refresh(ctx context.Context) error {
	_, err := g.reads.Do(ctx, func(ctx context.Context) (struct{}, error) { return struct{}{}, g.read(ctx) })
	if err != nil {
		return fmt.Errorf("checking whether the database was restored: %w", err)
	}
	return nil
}

func (g *RestoreGuard) read(ctx context.Context) error {
	// A process that runs through a failover compares the database with its memory, and needs no nodes.
	replaced, err := g.store.Identify(ctx, g.settled(), g.audit.Entry(model.Principal{}, "", actionReplaced, "database"))
	if err != nil {
		return err
	}
	if replaced {
		g.log.Warn("the database is now a promoted standby or a restored copy; if it was behind, repeat the last edits, cancellations and revocations")
	}
	p, err := g.store.Progress(ctx)
	if err != nil {
		return err
	}
	if err := g.storeReports(ctx, &p); err != nil {
		return err
	}
	othersAreDown := !p.FirstReport.IsZero() && g.clock.DatabaseNow().Sub(p.FirstReport) > stragglerTime
	if othersAreDown || len(p.Unreported) == 0 {
		p.Held = false
	}
	switch {
	case p.Held && !g.Holding():
		g.log.Warn(ErrUnreported.Error(), "nodes", len(p.Unreported))
	case !p.Held && g.Holding():
		g.log.Info("no longer waiting for nodes after the restore", "unreported", len(p.Unreported))
	}
	g.progress.Store(&p)
	return nil
}

// storeReports removes the nodes that this process has heard from the store's list, and from p.
func (g *RestoreGuard) storeReports(ctx context.Context, p *RestoreProgress) error {
	var reported []string
	var reachedAt time.Time
	for id := range p.Unreported {
		// If the write fails, the node's next poll adds it again.
		startsWait, heard := g.heard.LoadAndDelete(id)
		if !heard {
			continue
		}
		reported = append(reported, id)
		delete(p.Unreported, id)
		if startsWait.(bool) {
			reachedAt = g.clock.DatabaseNow()
		}
	}
	if reported == nil {
		return nil
	}
	return g.store.MarkReported(ctx, reported, reachedAt)
}
