// Package alert sends the start and the end of each runtime problem to the webhook.
package alert

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/protocol/remedy"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	scanInterval = 30 * time.Second
	// maxWitnesses limits the nodes that the ledger names for a problem.
	maxWitnesses = 8
)

// Store holds the ledger.
type Store interface {
	// Ledger returns the zero value and revision 0 before the first save.
	Ledger(ctx context.Context) (l Ledger, revision int64, err error)
	// SaveLedger replaces that revision and queues the events, in one transaction. It returns
	// ErrConflict if another control plane has replaced it first.
	SaveLedger(ctx context.Context, l Ledger, revision int64, events []rollout.RolloutEvent) error
}

// Source lists the problems of all zones.
type Source interface {
	All(ctx context.Context) (fleet.ProblemList, []fleet.NodeReport, error)
}

// Alerter turns problems into webhook events. Each control plane on a database may run one.
type Alerter struct {
	Store  Store
	Source Source
	Now    func() time.Time // the database's clock
	Log    *slog.Logger
}

// Run looks for changes until ctx is done.
func (a *Alerter) Run(ctx context.Context) {
	for failing := false; wait.Sleep(ctx, scanInterval); {
		err := a.scan(ctx)
		failed := err != nil && !errors.Is(err, model.ErrConflict) && ctx.Err() == nil
		if failed && !failing {
			a.Log.Warn("could not check for problems to send to the webhook; retrying", "error", err)
		}
		failing = failed
	}
}

func (a *Alerter) scan(ctx context.Context) error {
	// The ledger is read first, so that an older observation cannot replace a newer one.
	ledger, revision, err := a.Store.Ledger(ctx)
	if err != nil {
		return err
	}
	list, nodes, err := a.Source.All(ctx)
	if err != nil {
		return fmt.Errorf("list the problems: %w", err)
	}
	now, before := a.Now().UTC(), maps.Clone(ledger.Entries)
	started, finished := ledger.Advance(observe(now, &list, nodes))
	if maps.EqualFunc(before, ledger.Entries, func(a, b Entry) bool { return reflect.DeepEqual(a, b) }) {
		return nil
	}
	return a.Store.SaveLedger(ctx, ledger, revision, eventsOf(now, started, finished))
}

func observe(now time.Time, list *fleet.ProblemList, nodes []fleet.NodeReport) Observation {
	present, hidden := map[string]Sighting{}, map[string]bool{}
	for _, p := range list.Items {
		present[p.Key()] = sightingOf(&p)
		for _, key := range p.Hides {
			hidden[key] = true
		}
	}
	gone := func(key string, s Sighting) bool {
		if list.Partial || hidden[key] {
			return false
		}
		return s.Nodes == nil || nodesHaveCleared(s, nodes, list.Silent)
	}
	return Observation{At: now, Present: present, Gone: gone}
}

// nodesHaveCleared reports whether the nodes' silence about a problem shows that it is over. It does
// not if their reports are cut short, or if those that had the problem may only be disconnected.
func nodesHaveCleared(s Sighting, nodes []fleet.NodeReport, silent int) bool {
	mayOmit := func(n fleet.NodeReport) bool { return n.OmittedZones > 0 || n.Zones[s.ZoneID].Omitted > 0 }
	isWitness := func(n fleet.NodeReport) bool { return slices.Contains(s.Nodes, n.Node.ID) }
	if len(nodes) == 0 || slices.ContainsFunc(nodes, mayOmit) {
		return false
	}
	return silent == 0 || slices.ContainsFunc(nodes, isWitness)
}

func sightingOf(p *fleet.Problem) Sighting {
	// Those who run the platform read the webhook.
	fix := p.Code.Offer(p.Target, remedy.Rights{Edit: true, Publish: true, Operator: true})
	return Sighting{
		ZoneID: string(p.ZoneID), Nodes: p.NodeIDs[:min(len(p.NodeIDs), maxWitnesses)],
		Problem: Problem{
			ID: model.NewID(), Zone: p.Zone.String(), Code: string(p.Code), Severity: string(p.Code.Declaration().Severity),
			Summary: p.Summary(), Fix: fix.String(), Since: p.Since.UTC(),
		},
	}
}
