package fleet

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/zone"
)

// MaxFreshnessAge is how long a node may go without a freshness proof before it is reported as
// stale. It is three times the node's check interval.
const MaxFreshnessAge = 3 * time.Hour

// NodeStatus describes a node and how far it lags behind the published configuration.
type NodeStatus struct {
	model.Node
	// VersionsBehind is the newest version minus the node's acknowledged version. GenerationsBehind
	// is the live generation minus the node's. Both are clamped at zero, and are nil if the node
	// has never acknowledged a version, or if the database has lost history and its version is unknown.
	VersionsBehind    *uint64
	GenerationsBehind *uint64
	Freshness         string // "", "fresh", "stale"
	// FreshnessStale is true if the node reports itself stale or has had no freshness proof for
	// MaxFreshnessAge.
	FreshnessStale bool
	// Unreachable is true if the node has been silent for longer than any poll takes.
	Unreachable bool
	TrustedKeys []seal.KeyID
	// Ahead is non-nil if the node reports an activation newer than any in the database.
	Ahead  *NodeAhead
	Labels map[string]string
	// Presence is set only by ListNodes.
	Presence nodeproto.Presence
}

// NodeAhead identifies an activation that this database never issued. Proven means that it is
// signed by the control plane's own key, in which case signing stops until the epoch is raised. An
// unproven claim is known only to the process that the node contacted.
type NodeAhead struct {
	Epoch, Generation uint64
	Proven            bool
}

// NewNode is a newly created node and its token secret, which cannot be retrieved later.
type NewNode struct {
	model.Node
	Secret string
}

// Nodes registers nodes, manages their membership of the cohort and describes them.
type Nodes struct {
	store           Store
	cohort          model.Cohort
	clock           *model.Clock
	log             *slog.Logger
	audit           *access.AuditLog
	auth            *access.Authenticator
	keys            *live.Keys
	state           *live.State
	reports         *Reports
	presence        *Presence
	builtIn         string
	allowedOrigins  []netip.Prefix
	secretRecipient string
	checks          []CheckSource

	removalLookup chan struct{} // semaphore of capacity 1
}

// ListNodes lists nodes by name, after flushing the node reports buffered in this process. The
// caller must be an operator.
func (s *Nodes) ListNodes(ctx context.Context, p model.Principal) ([]NodeStatus, error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, err
	}
	if err := s.reports.flushForReading(ctx); err != nil {
		return nil, err
	}
	l, err := s.state.Refresh(ctx)
	if err != nil {
		return nil, err
	}
	platform, err := s.store.Platform(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading the platform state: %w", err)
	}
	census, err := s.presence.Census(ctx)
	if err != nil {
		return nil, err
	}
	labels, err := s.store.NodeLabels(ctx)
	if err != nil {
		return nil, err
	}
	var newest uint64
	rows, err := s.store.History(ctx, model.Page{Limit: 1})
	if err != nil {
		return nil, fmt.Errorf("reading the newest version: %w", err)
	}
	if len(rows) > 0 {
		newest = rows[0].Version
	}
	now := s.clock.DatabaseNow()
	out := make([]NodeStatus, len(census.Nodes))
	for i, n := range census.Nodes {
		st := NodeStatus{Node: n.Node, TrustedKeys: n.TrustedKeys, Labels: labels[n.ID], Presence: n.Presence}
		s.markAhead(&st, platform)
		fromBackup := st.Ahead == nil && s.state.Restore.Unreported(n.ID)
		if a := st.Acked; a != nil && !fromBackup {
			// Nodes without a snapshot also send acks, for purges.
			if a.Version != 0 && !s.mayBeAhead(&st, platform) {
				st.VersionsBehind = behind(newest, a.Version)
				st.GenerationsBehind = behind(l.Generation, a.Generation)
				if a.Epoch < l.Epoch && *st.GenerationsBehind == 0 {
					*st.GenerationsBehind = 1 // generations are not comparable across epochs
				}
			}
			st.Freshness = a.Freshness
		}
		if n.LastSeen.After(now) {
			n.LastSeen, st.LastSeen = now, now // recorded by a clock that ran fast
		}
		st.Unreachable = n.Presence != nodeproto.NotStarted && census.Unreachable(&n)
		st.FreshnessStale = st.Freshness == "stale" || n.LastSeen.Sub(cmp.Or(n.FreshAt, n.CreatedAt)) > MaxFreshnessAge ||
			!n.FreshAt.IsZero() && now.Sub(n.FreshAt) > MaxFreshnessAge
		out[i] = st
	}
	return out, nil
}

// markAhead sets st.Ahead. The acknowledgements of a node that is ahead are rejected, so it also
// replaces the position in the stored one with the position that the node has proved.
func (s *Nodes) markAhead(st *NodeStatus, platform model.Platform) {
	ahead, version := s.reports.shows(st.ID)
	lost := platform.Ahead
	proved := lost != nil && ahead != nil && ahead.Proven
	// A node that proved an equivocation, or that the database has overtaken, is ahead without having a higher generation.
	witness := lost != nil && lost.Node == st.Name
	servesLost := lost != nil && s.reports.polled(st.ID) == live.Position{Epoch: lost.Epoch, Generation: lost.Generation}
	if witness || servesLost {
		ahead, version = &NodeAhead{Epoch: lost.Epoch, Generation: lost.Generation, Proven: true}, lost.Version
	}
	if ahead == nil {
		return
	}
	if !witness && !proved && !live.Newer(ahead.Epoch, ahead.Generation, platform.Epoch, platform.Generation) {
		return // resolved by raising the epoch
	}
	st.Ahead = ahead
	if hold := s.reports.holdOf(st.ID); hold != nil && st.Presence.InContact() {
		st.Presence, st.LastError = nodeproto.Held, hold
	}
	if !ahead.Proven {
		return
	}
	ack := model.Given(st.Acked, nodeproto.Ack{})
	ack.Epoch, ack.Generation, ack.Version, ack.ContentHash = ahead.Epoch, ahead.Generation, version, ""
	st.Acked = &ack
}

// mayBeAhead reports whether a node's version is unknown because the database has lost history: its
// stored acknowledgement is older than the loss, and its polls have not confirmed that.
func (s *Nodes) mayBeAhead(st *NodeStatus, platform model.Platform) bool {
	if platform.Ahead == nil || st.Ahead != nil || st.AckedAt.After(platform.Ahead.SeenAt) {
		return false
	}
	return s.reports.polled(st.ID) != live.Position{Epoch: st.Acked.Epoch, Generation: st.Acked.Generation}
}

// behind returns now minus has, clamped at zero.
func behind(now, has uint64) *uint64 {
	n := now - min(now, has)
	return &n
}

// CreateNode registers a node and creates its token. It returns ErrExists if the name is taken. The
// caller must be an operator.
func (s *Nodes) CreateNode(ctx context.Context, p model.Principal, name string) (NewNode, error) {
	return s.createNode(ctx, p, name, false)
}

func (s *Nodes) createNode(ctx context.Context, p model.Principal, name string, cohort bool) (NewNode, error) {
	if err := model.RequireOperator(p); err != nil {
		return NewNode{}, err
	}
	return s.Register(ctx, p, name, cohort, s.store.CreateNode)
}

// SaveNode stores a new node, its token and the audit entry in one transaction.
type SaveNode func(context.Context, model.Node, model.Token, model.AuditEntry) error

// Register creates a node with save. It does not check the permissions of p.
func (s *Nodes) Register(ctx context.Context, p model.Principal, name string, cohort bool, save SaveNode) (NewNode, error) {
	name = strings.TrimSpace(name)
	if msg := model.BadTitle(name); msg != "" {
		return NewNode{}, model.Malformed("", "node", "name_invalid", "%s", msg)
	}
	if _, err := zone.ParseID(name); err == nil {
		return NewNode{}, model.Malformed("", "node", "name_invalid", "name must not be a UUID")
	}
	now := s.clock.DatabaseNow()
	n := NewNode{Node: model.Node{ID: model.NewID(), Name: name, CreatedAt: now, Cohort: cohort}, Secret: access.NewSecret()}
	t := model.Token{ID: model.NewID(), Name: "node " + name, Hash: access.HashSecret(n.Secret), NodeID: n.ID, CreatedAt: now}
	a := s.audit.Entry(p, "", "node.create", name)
	if cohort {
		a.Detail = model.AuditDetail(map[string]any{"cohort": true})
	}
	if err := save(ctx, n.Node, t, a); err != nil {
		return NewNode{}, fmt.Errorf("node %q: %w", name, rosterRefused(model.Unrepeated(err)))
	}
	s.auth.AddNode(t, name)
	return n, nil
}

// DeleteNode deletes a node, identified by ID or name, and its tokens. A rollout in which the node
// takes part ends without blaming its changes. The caller must be an operator.
func (s *Nodes) DeleteNode(ctx context.Context, p model.Principal, ref string) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	n, err := s.findNode(ctx, ref)
	if err != nil {
		return err
	}
	if n.Name == s.builtIn {
		return fmt.Errorf("node %q is %w as this server's own; to leave it out of rollouts, drain it", n.Name, model.ErrInUse)
	}
	if err := s.store.DeleteNode(ctx, n.ID, s.audit.Entry(p, "", "node.delete", n.Name)); err != nil {
		return fmt.Errorf("node %q: %w", ref, model.Unrepeated(err))
	}
	s.auth.Revoke(n.ID)
	return nil
}

// Node returns a node by ID or name. The caller must be an operator.
func (s *Nodes) Node(ctx context.Context, p model.Principal, ref string) (model.Node, error) {
	if err := model.RequireOperator(p); err != nil {
		return model.Node{}, err
	}
	return s.findNode(ctx, ref)
}

// findNode finds a node by id or name.
func (s *Nodes) findNode(ctx context.Context, ref string) (model.Node, error) {
	nodes, err := s.store.ListNodes(ctx)
	if err != nil {
		return model.Node{}, fmt.Errorf("listing nodes: %w", err)
	}
	for _, n := range nodes {
		if n.ID == strings.ToLower(ref) || n.Name == ref {
			return n, nil
		}
	}
	return model.Node{}, fmt.Errorf("node %q: %w", ref, model.ErrNotFound)
}
