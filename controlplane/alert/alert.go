// Package alert tells the webhook about problems, publications and review requests.
package alert

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/rollout"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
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

// Source lists the problems of all zones and nodes.
type Source interface {
	Survey(ctx context.Context) (*Survey, error)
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
	survey, err := a.Source.Survey(ctx)
	if err != nil {
		return err
	}
	now, before := a.Now().UTC(), maps.Clone(ledger.Entries)
	started, finished := ledger.Advance(observe(now, survey))
	if maps.EqualFunc(before, ledger.Entries, func(a, b Entry) bool { return reflect.DeepEqual(a, b) }) {
		return survey.Incomplete
	}
	err = a.Store.SaveLedger(ctx, ledger, revision, eventsOf(now, started, finished))
	return errors.Join(err, survey.Incomplete)
}

func observe(now time.Time, survey *Survey) Observation {
	present, hidden := map[string]Sighting{}, map[string]bool{}
	maps.Copy(present, survey.uncounted)
	maps.Copy(present, survey.found)
	maps.DeleteFunc(present, func(_ string, s Sighting) bool {
		// A failing webhook would receive the event about its failure only after it has recovered.
		return s.Problem.Severity == string(problem.Notice) || s.Problem.Code == string(problem.WebhookFailing)
	})
	for _, p := range survey.Runtime.Items {
		present[p.Key()] = sightingOf(&p)
		for _, key := range p.Hides {
			hidden[key] = true
		}
	}
	gone := func(key string, s Sighting) bool {
		if survey.Incomplete != nil || survey.unobserved[key] || hidden[key] {
			return false
		}
		return s.Nodes == nil || nodesHaveCleared(s, survey.Reports, survey.Runtime.Silent)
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
	return Sighting{
		ZoneID: string(p.ZoneID), Nodes: p.NodeIDs[:min(len(p.NodeIDs), maxWitnesses)],
		Problem: newProblem(p.Code, p.Target, p.Summary(), p.Since),
	}
}

func newProblem(code problem.Code, target remedy.Target, summary string, since time.Time) Problem {
	// Those who run the platform read the webhook.
	fix := code.Offer(target, remedy.Rights{Edit: true, Publish: true, Operator: true})
	return Problem{
		ID: model.NewID(), Zone: target.Zone, Code: string(code), Severity: string(code.Declaration().Severity),
		Summary: summary, Fix: fix.String(), Since: since.UTC(),
	}
}
