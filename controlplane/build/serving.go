package build

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/controlplane/fleet"
	"github.com/guardyn-edge/guardyn/controlplane/live"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// NotServed explains why nodes do not serve all of the live configuration.
type NotServed struct{ Problems []model.Problem }

// ServingProblems returns the reasons why p's published zones are not fully served. Only operators
// see node names and rejection messages, which can mention the zones of other workspaces.
func (r *Saved) ServingProblems(p model.Principal) []model.Problem {
	withFix := func(found model.Problem) model.Problem {
		offer := problem.Code(found.Code).Offer(remedy.Target{}, model.RightsOf(p, true))
		return model.WithFix(found, offer.String())
	}
	if code, found := live.RecoveryProblem(r.Platform, r.Live, r.unreported); found {
		return []model.Problem{withFix(model.Problem{Code: string(code), Message: code.Clause()})}
	}
	if r.Live == nil {
		return nil
	}
	var problems []model.Problem
	nodes := make(map[model.Problem][]string)
	needsAddresses := sync.OnceValue(func() bool { return r.publishesProxiedName(p) })
	for _, n := range r.Nodes {
		found := r.nodeProblems(p, &n)
		if fleet.DiskFailed(&n) {
			found = append(found, model.Problem{Code: string(problem.DiskFailed), Message: fleet.CannotWrite})
		}
		if fleet.LacksAddresses(&n) && needsAddresses() {
			found = append(found, model.Problem{Code: string(problem.NoAddresses), Message: fleet.WithoutAddresses})
		}
		for _, problem := range found {
			if nodes[problem] == nil {
				problems = append(problems, problem)
			}
			nodes[problem] = append(nodes[problem], n.Name)
		}
	}
	for i, found := range problems {
		where := fmt.Sprintf("%d of %d nodes", len(nodes[found]), len(r.Nodes))
		if p.Operator {
			where = fleet.NameNodes(nodes[found])
		}
		problems[i].Message = where + " " + found.Message
		if problem.Code(found.Code).OfPlatform() {
			problems[i] = withFix(problems[i])
		}
	}
	if r.damage != nil && (p.Operator || r.Unverified != nil) {
		damage := model.Problem{Code: string(problem.VersionDamaged), Message: r.damage.Error()}
		problems = append(problems, model.WithCause(damage, r.damage.Summary()))
	}
	return problems
}

// nodeProblems returns the problems of one node. Each message lacks its subject, the node.
func (r *Saved) nodeProblems(p model.Principal, n *model.Node) []model.Problem {
	ack := n.Acked
	if ack == nil {
		return nil
	}
	if why, found := fleet.WhyNotServing(n, r.Live, p.Operator); found {
		return append([]model.Problem{why}, r.heldBehind(p, n)...)
	}
	if ack.FailedHosts == nil {
		return nil
	}
	var problems []model.Problem
	for _, h := range ack.FailedHosts.Hosts {
		if in := r.Find(zone.ID(h.Zone)); in.Zone != nil && in.Zone.UsesPrivateKeys() && in.Workspace == p.Workspace && model.ScopeCovers(p.Scope, in.Zone.Name) {
			fix := "upload it again with gdn tls add (a previous certificate works only until nodes restart)"
			if h.Pool != "" {
				fix = "upload it again with gdn pool tls"
			}
			failed := model.Problem{Zone: in.Zone.Name.String(), Object: h.Title(), Code: nodeproto.CodeHostFailed, Message: problem.NotLoaded(h).Cause}
			problems = append(problems, model.WithFix(failed, fix))
		}
	}
	hasTLS := func(in snapshot.ZoneInput) bool {
		return in.Workspace == p.Workspace && model.ScopeCovers(p.Scope, in.Zone.Name) && in.Zone.UsesPrivateKeys()
	}
	if ack.FailedHosts.OmittedZones > 0 && slices.ContainsFunc(r.Zones, hasTLS) {
		problems = append(problems, model.Problem{Code: string(problem.HostsUnknown), Message: fleet.OmitsHosts})
	}
	return problems
}

// heldBehind returns the problems of the zones that p may see, and that n's hold keeps from later versions.
func (r *Saved) heldBehind(p model.Principal, n *model.Node) []model.Problem {
	return slices.DeleteFunc(fleet.HeldBehind(n), func(found model.Problem) bool {
		isOwn := func(in snapshot.ZoneInput) bool {
			return in.Workspace == p.Workspace && in.Zone.Name.String() == found.Zone && model.ScopeCovers(p.Scope, in.Zone.Name)
		}
		return !p.Operator && !slices.ContainsFunc(r.Zones, isOwn)
	})
}

// LiveRefusals returns the distinct failures that nodes report for zones of the live version.
func (r *Saved) LiveRefusals() (blame []nodeproto.Blame) {
	for _, n := range r.Nodes {
		switch ack, e := n.Acked, n.LastError; {
		case r.Live == nil || ack == nil:
		case ack.Version != r.Live.Version && e != nil && e.Version == r.Live.Version:
			blame = append(blame, nodeproto.ParseBlame(e.Message)...)
		case ack.Version == r.Live.Version && ack.FailedHosts != nil:
			for _, h := range ack.FailedHosts.Hosts {
				blame = append(blame, nodeproto.Blame{Host: h.Host, Message: h.Title() + ": " + h.Message})
			}
		}
	}
	slices.SortFunc(blame, func(a, b nodeproto.Blame) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Message, b.Message))
	})
	return slices.Compact(blame)
}
