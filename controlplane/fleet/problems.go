package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
)

// ProblemStore holds the latest problem report of each node.
type ProblemStore interface {
	// Put replaces a node's report, which arrived at the given time. It ignores a deleted node.
	Put(ctx context.Context, nodeID string, received time.Time, r *problem.Report) error
	// Reports returns the reports by node ID. Their Zones have only the zones of workspace, or all
	// zones if that is empty.
	Reports(ctx context.Context, workspace string) (map[string]StoredReport, error)
}

// StoredReport is a node's report and the database time at which it arrived.
type StoredReport struct {
	problem.Report
	Received time.Time
}

// Problems collects what is wrong with published objects at run time.
type Problems struct {
	store    Store
	reports  ProblemStore
	clock    *model.Clock
	resolver *access.Resolver
	state    *live.State
	versions *live.Versions
	presence *Presence
	turns    checkTurns
	// acknowledged holds the last results of acknowledgedProblems. They must not be modified.
	acknowledged atomic.Pointer[map[ackedFaults]problem.Report]
	// sources find the problems that all nodes share.
	sources    []ProblemSource
	hasConsent ConsentLookup
	// regressions, if not nil, returns those that the control plane has found itself.
	regressions func() map[zone.ID][]problem.Regression
	// reported, if not nil, is called with each report once it is stored.
	reported func(context.Context, *problem.Report) error
}

// AddRegressions lists the results of f with those of the nodes. Call it before any other method.
func (s *Problems) AddRegressions(f func() map[zone.ID][]problem.Regression) { s.regressions = f }

// OnReport passes each stored report to f. If that fails, the node sends the report again. Call it
// before any other method.
func (s *Problems) OnReport(f func(context.Context, *problem.Report) error) { s.reported = f }

// A ProblemSource returns problems of a workspace's zones, or of all zones if it is empty.
type ProblemSource func(ctx context.Context, workspace string) ([]Problem, error)

// AddSource adds to the problems of List. Call it before any other method.
func (s *Problems) AddSource(source ProblemSource) { s.sources = append(s.sources, source) }

// Report stores the report of the calling node.
func (s *Problems) Report(ctx context.Context, p model.Principal, r *problem.Report) error {
	if err := model.RequireNode(p); err != nil {
		return err
	}
	for id := range r.Zones {
		if _, err := zone.ParseID(id); err != nil || len(r.Zones) > problem.MaxTotal {
			return model.Malformed("", "zones", "problems_malformed", "a report must have at most %d zones, named by ID", problem.MaxTotal)
		}
	}
	r.Limit(nil)
	if err := s.reports.Put(ctx, p.NodeID, s.clock.DatabaseNow(), r); err != nil {
		return err
	}
	return s.reported(ctx, r)
}

// NodeReport is what is known about the problems of one connected node.
type NodeReport struct {
	Node model.Node
	problem.Report
	// Received is zero if the node sends no reports. Report is then derived from its acknowledgement.
	Received time.Time
}

// ClockOffset returns how far the node's clock was ahead of the database's, less the time in transit.
func (n *NodeReport) ClockOffset() (offset time.Duration, known bool) {
	return n.At.Sub(n.Received), !n.Received.IsZero()
}

// Nodes returns the reports of the connected nodes by name, with the zones of workspace, or all if
// it is empty. It checks no permission.
func (s *Problems) Nodes(ctx context.Context, workspace string) ([]NodeReport, error) {
	all, _, err := s.nodes(ctx, workspace)
	return all, err
}

// LackHTTPS reports whether every connected node is known to listen only for plain HTTP.
func (s *Problems) LackHTTPS(ctx context.Context, workspace string) (bool, error) {
	nodes, err := s.Nodes(ctx, workspace)
	mayHaveHTTPS := func(n NodeReport) bool { return n.Listen.HTTPS != "" || n.Listen.HTTP == "" }
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, mayHaveHTTPS), err
}

// nodes is like Nodes, and also counts the nodes that were connected once but are silent now.
func (s *Problems) nodes(ctx context.Context, workspace string) (all []NodeReport, silent int, err error) {
	census, err := s.presence.Census(ctx)
	if err != nil {
		return nil, 0, err
	}
	stored, err := s.reports.Reports(ctx, workspace)
	if err != nil {
		return nil, 0, err
	}
	now := s.clock.DatabaseNow()
	before := model.Given(s.acknowledged.Load(), nil)
	acknowledged := make(map[ackedFaults]problem.Report, len(before))
	for _, standing := range census.Nodes {
		n := standing.Node
		if !standing.Presence.InContact() {
			if !n.LastSeen.IsZero() {
				silent++
			}
			continue
		}
		if r, ok := stored[n.ID]; ok && now.Sub(r.Received) <= problem.Lifetime {
			all = append(all, NodeReport{Node: n, Report: r.Report, Received: r.Received})
			continue
		}
		faults := faultsOf(&n)
		report, known := before[faults]
		if !known {
			report = acknowledgedProblems(faults)
		}
		acknowledged[faults] = report
		all = append(all, NodeReport{Node: n, Report: report})
	}
	s.acknowledged.Store(&acknowledged)
	return all, silent, nil
}

// ProblemQuery selects zones. The zero value selects those of the caller's workspace.
type ProblemQuery struct {
	Zone string // a name or ID; an operator can name a zone of any workspace
	All  bool   // every workspace, for operators
}

// List returns the problems of the selected zones. It requires the viewer role.
func (s *Problems) List(ctx context.Context, p model.Principal, q ProblemQuery) (ProblemList, error) {
	workspace, err := p.Workspace, model.Require(p, model.RoleViewer)
	operator := model.RequireOperator(p)
	if q.All || q.Zone != "" && operator == nil {
		workspace, err = "", operator
	}
	if err != nil {
		return ProblemList{}, err
	}
	var only map[zone.ID]string
	if q.Zone != "" {
		if only, err = s.resolver.LookUpZone(ctx, q.Zone, workspace); err != nil {
			return ProblemList{}, err
		}
		if len(only) == 0 || !model.ScopeCoversRef(p.Scope, q.Zone) {
			return ProblemList{}, fmt.Errorf("zone %q: %w", q.Zone, model.ErrNotFound)
		}
	}
	list, _, err := s.collect(ctx, workspace, p.Operator && p.Scope == nil, func(id zone.ID, name zone.Name) bool {
		return (only == nil || only[id] != "") && model.ScopeCovers(p.Scope, name)
	})
	list.limit()
	return list, err
}

// All returns the problems of every zone without a limit, and the reports of the nodes. It checks no
// permission, and leaves out what only operators may see.
func (s *Problems) All(ctx context.Context) (ProblemList, []NodeReport, error) {
	return s.collect(ctx, "", false, func(zone.ID, zone.Name) bool { return true })
}

// collect merges the problems of the selected zones of a workspace, or of all if that is empty.
func (s *Problems) collect(ctx context.Context, workspace string, operator bool, selects func(zone.ID, zone.Name) bool) (ProblemList, []NodeReport, error) {
	nodes, silent, err := s.nodes(ctx, workspace)
	if err != nil {
		return ProblemList{}, nil, err
	}
	m := merger{operator: operator, silent: silent}
	for i := range nodes {
		if err := s.addOpenings(ctx, &nodes[i]); err != nil {
			m.incomplete = true
		}
		m.addNode(&nodes[i])
	}
	for id, found := range s.regressions() {
		z := m.zone(id)
		z.regressions = append(z.regressions, found...)
	}
	var current live.Version
	if len(m.zones) > 0 {
		// An unreadable live version is reported elsewhere, so it is not an error here.
		if _, row, err := s.state.ReadLive(ctx); err == nil {
			current, _ = s.versions.OpenLive(ctx, row)
		}
	}
	// Without the live version, the problems of nodes have no zone. Those of the sources name theirs.
	lacksZones := len(m.zones) > 0 && current.Snap == nil
	for _, source := range s.sources {
		shared, err := source(ctx, workspace)
		for _, p := range shared {
			m.addShared(p)
		}
		m.incomplete = m.incomplete || err != nil
	}
	owners, err := s.store.ZoneOwners(ctx, slices.Collect(maps.Keys(m.zones)))
	if err != nil {
		return ProblemList{}, nil, err
	}
	list := m.list(current.Snap, owners, func(id zone.ID, name zone.Name) bool {
		return (workspace == "" || owners[id] == workspace) && selects(id, name)
	})
	list.Limits = reachedLimits(nodes, operator)
	list.Partial = m.incomplete || lacksZones
	return list, nodes, nil
}
