package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/feature"
)

// returnTime is how long new versions must suit a node outside the cohort after its last contact,
// because it may be rebooting. Publications do not wait for it.
const returnTime = 5 * time.Minute

// Active holds the nodes that must be able to install a new version, ordered by name.
type Active []model.Node

// Active returns the nodes that are running or are expected to return.
func (s *Nodes) Active(ctx context.Context) (Active, error) {
	nodes, err := s.presence.listNodes(ctx)
	if err != nil {
		return nil, fmt.Errorf("listing nodes: %w", err)
	}
	nodes = slices.DeleteFunc(nodes, isUndescribed)
	now := s.clock.DatabaseNow()
	overdue := func(n model.Node) bool { return now.Sub(n.LastSeen) > returnTime }
	if !slices.ContainsFunc(nodes, overdue) {
		return nodes, nil
	}
	census, err := s.presence.Census(ctx)
	if err != nil {
		return nil, err
	}
	// Unless other nodes have taken over, even a member that left long ago is expected back.
	othersServe := len(census.inContact()) > 0
	return slices.DeleteFunc(nodes, func(node model.Node) bool {
		n := census.Node(node.ID)
		if n == nil || !n.Cohort {
			return overdue(node)
		}
		return othersServe && n.Gone() && n.silence > goneAfter
	}), nil
}

// isUndescribed reports whether a node has yet to poll or acknowledge. Its first heartbeat can be stored
// before either, and must not make it look like a custom node, which polls without listing features.
func isUndescribed(n model.Node) bool { return n.Acked == nil && len(n.TrustedKeys) == 0 }

// maxNamedNodes limits the nodes that one message names.
const maxNamedNodes = 5

// NameNodes returns a phrase such as "node a" or "nodes a, b and 3 more".
func NameNodes(names []string) string {
	if len(names) == 1 {
		return "node " + names[0]
	}
	return "nodes " + plural.FirstNames(names, maxNamedNodes)
}

// ZoneCheck is the type of snapshot.Input.Check.
type ZoneCheck = func(*zone.Zone) []snapshot.Problem

// CheckSource returns a check for one build, or nil if it has nothing to check.
type CheckSource func(context.Context) (ZoneCheck, error)

// AddZoneCheck adds a source to ReadChecks. Call it before any other method.
func (s *Nodes) AddZoneCheck(source CheckSource) { s.checks = append(s.checks, source) }

// ReadChecks returns the checks that other packages add to one build.
func (s *Nodes) ReadChecks(ctx context.Context) (checks []ZoneCheck, err error) {
	for _, source := range s.checks {
		check, err := source(ctx)
		if err != nil {
			return nil, err
		}
		if check != nil {
			checks = append(checks, check)
		}
	}
	return checks, nil
}

// ZoneCheck returns a check for zones that would make an active node reject the whole snapshot, or
// that fail one of the checks from ReadChecks.
func (s *Nodes) ZoneCheck(nodes Active, checks []ZoneCheck, withNames bool) ZoneCheck {
	describe := NameNodes
	if !withNames {
		describe = func(names []string) string { return fmt.Sprintf("%d of %d nodes", len(names), len(nodes)) }
	}
	features := feature.All()
	lacking := make([][]string, len(features))
	withoutTLS := s.secretRecipient == "" && len(nodes) > 0
	for _, n := range nodes {
		b := model.BuildOf(&n)
		withoutTLS = withoutTLS && b != nil && len(b.Recipients) == 0
		for i, f := range features {
			if !HasFeature(&n, f.Name) {
				lacking[i] = append(lacking[i], n.Name)
			}
		}
	}
	var unsupported []int // indexes of features
	for i := range features {
		if lacking[i] != nil {
			unsupported = append(unsupported, i)
		}
	}
	return func(z *zone.Zone) []snapshot.Problem {
		var problems []snapshot.Problem
		for _, i := range unsupported {
			if f := &features[i]; f.UsedBy(z) {
				problems = append(problems, snapshot.Problem{Code: "feature_unsupported", Message: fmt.Sprintf(
					"the zone uses the feature %s, which is not supported by %s; upgrade gdn there, or stop using the feature",
					f.Name, describe(lacking[i]))})
			}
		}
		if withoutTLS && z.UsesPrivateKeys() {
			problems = append(problems, snapshot.Problem{
				Code: "tls_unavailable",
				Message: "the zone has a TLS host or client certificate, but no node can decrypt private keys; " +
					"set GUARDYN_SECRET_IDENTITIES on the nodes, or remove the certificate",
			})
		}
		for _, check := range checks {
			problems = append(problems, check(z)...)
		}
		return problems
	}
}

// FleetRecipients returns the age recipients for which every active node has an identity (viewer).
// known is false if there is no active node, or if one does not report its recipients.
func (s *Nodes) FleetRecipients(ctx context.Context, p model.Principal) (recipients []string, known bool, err error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return nil, false, err
	}
	nodes, err := s.Active(ctx)
	if err != nil {
		return nil, false, err
	}
	for i, n := range nodes {
		b := model.BuildOf(&n)
		if b == nil {
			return nil, false, nil
		}
		if i == 0 {
			recipients = slices.Clone(b.Recipients)
		}
		recipients = slices.DeleteFunc(recipients, func(r string) bool { return !slices.Contains(b.Recipients, r) })
	}
	return recipients, len(nodes) > 0, nil
}

// LacksAddresses reports whether n serves DNS without addresses for proxied names. It is false for
// a node that does not report them.
func LacksAddresses(n *model.Node) bool {
	b := model.BuildOf(n)
	return b != nil && b.ServesDNS && len(b.Addresses) == 0
}

// NeedsAddresses reports whether a zone, which may be nil, has a name that resolves to the nodes' addresses.
func NeedsAddresses(z *zone.Zone) bool {
	return z != nil && balancer.HasProxiedRecord(z)
}

// These describe a problem after the nodes that have it.
const (
	WithoutAddresses = "cannot answer DNS queries for proxied names, which get SERVFAIL there"
	OmitsHosts       = "could not report the state of every TLS host"
)

// Supports reports whether every active node has a feature.
func (s *Nodes) Supports(ctx context.Context, feature string) (bool, error) {
	nodes, err := s.Active(ctx)
	return !slices.ContainsFunc(nodes, func(n model.Node) bool { return !HasFeature(&n, feature) }), err
}

// HasFeature reports whether a node has reported that it supports a feature.
func HasFeature(n *model.Node, feature string) bool {
	b := model.BuildOf(n)
	return b != nil && slices.Contains(b.Features, feature)
}
