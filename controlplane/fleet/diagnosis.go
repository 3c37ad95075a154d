package fleet

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/syntax/caa"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// maxListeners limits Endpoints.Listeners.
const maxListeners = 32

// Diagnosis reports the facts about the fleet that gdn doctor checks.
type Diagnosis struct {
	nodes         *Nodes
	problems      *Problems
	clock         *model.Clock
	acmeDirectory string
}

// Endpoints describes where the connected nodes serve. client.ZoneEndpoints documents its fields.
type Endpoints struct {
	Addresses    []netip.Addr
	Nodes        int
	ServesDNS    bool
	LoopbackOnly bool
	Listeners    []Listener
	CAAIssuer    string

	NodesWithoutAddresses int
}

// Listener holds a node's addresses as IP:PORT. HTTPS is empty if it is off.
type Listener struct{ HTTP, HTTPS string }

// Endpoints returns the addresses of the connected nodes (viewer).
func (d *Diagnosis) Endpoints(ctx context.Context, p model.Principal) (Endpoints, error) {
	if err := model.Require(p, model.RoleViewer); err != nil {
		return Endpoints{}, err
	}
	nodes, err := d.problems.Nodes(ctx, p.Workspace)
	if err != nil {
		return Endpoints{}, err
	}
	e := Endpoints{Nodes: len(nodes), LoopbackOnly: len(nodes) > 0, CAAIssuer: caa.Issuer(d.acmeDirectory)}
	for _, n := range nodes {
		var public []netip.Addr
		if b := model.BuildOf(&n.Node); b != nil {
			public, e.ServesDNS = b.Addresses, e.ServesDNS || b.ServesDNS
		}
		if len(public) == 0 {
			e.NodesWithoutAddresses++
		}
		e.Addresses = append(e.Addresses, public...)
		e.LoopbackOnly = e.LoopbackOnly && loopbackOnly(n.Listen, public)
		remote, _ := netip.ParseAddr(n.Node.Address)
		for _, l := range listenersOf(n.Listen, public, remote, model.RequireOperator(p) == nil) {
			if len(e.Listeners) < maxListeners && !slices.Contains(e.Listeners, l) {
				e.Listeners = append(e.Listeners, l)
			}
		}
	}
	slices.SortFunc(e.Addresses, netip.Addr.Compare)
	e.Addresses = slices.Compact(e.Addresses)
	return e, nil
}

// loopbackOnly reports whether only a node's own machine can visit it. A node that listens on every
// address, as a standalone server does by default, may have a public one that it does not report.
func loopbackOnly(bound problem.Listen, public []netip.Addr) bool {
	if len(public) > 0 {
		return !slices.ContainsFunc(public, func(a netip.Addr) bool { return !a.IsLoopback() })
	}
	http, _ := netip.ParseAddrPort(bound.HTTP)
	return http.Addr().IsLoopback()
}

// listenersOf returns where to connect to a node. bound is zero if the node does not report its
// listen addresses. Only operators learn an address that is neither public nor loopback.
func listenersOf(bound problem.Listen, public []netip.Addr, remote netip.Addr, operator bool) (all []Listener) {
	http, err := netip.ParseAddrPort(bound.HTTP)
	https, _ := netip.ParseAddrPort(bound.HTTPS)
	add := func(a netip.Addr, httpPort, httpsPort uint16) {
		l := Listener{HTTP: netip.AddrPortFrom(a, httpPort).String()}
		if err != nil || https.IsValid() {
			l.HTTPS = netip.AddrPortFrom(a, httpsPort).String()
		}
		// A loopback address means the control plane's machine.
		if !a.IsLoopback() || remote.IsLoopback() {
			all = append(all, l)
		}
	}
	own := http.Addr()
	if own.IsUnspecified() {
		if own = remote; !remote.IsLoopback() {
			own = netip.Addr{} // it may be that of a proxy or of NAT
		}
	}
	if http.Addr().IsLoopback() || len(public) == 0 {
		if own.IsLoopback() || own.IsValid() && operator {
			add(own, http.Port(), https.Port())
		}
		return all
	}
	for _, a := range public {
		switch {
		case !a.IsLoopback():
			add(a, 80, 443)
		case err == nil:
			add(a, http.Port(), https.Port())
		}
	}
	return all
}

// NodeDiagnosis describes a connected node. client.InstallationNode documents its fields.
type NodeDiagnosis struct {
	Name           string
	ClockOffset    *float64
	LacksAddresses bool
	NotAllowed     string
}

// Nodes describes the connected nodes (operator).
func (d *Diagnosis) Nodes(ctx context.Context, p model.Principal) (all []NodeDiagnosis, err error) {
	if err := model.RequireOperator(p); err != nil {
		return nil, err
	}
	nodes, err := d.problems.Nodes(ctx, p.Workspace)
	allowed := d.nodes.fleetAllowLists(nodes)
	for _, n := range nodes {
		node := NodeDiagnosis{Name: n.Node.Name, LacksAddresses: LacksAddresses(&n.Node)}
		node.NotAllowed = strings.Join(notAllowed(allowed, AllowListsOf(&n.Node)), ",")
		if offset, known := n.ClockOffset(); known {
			node.ClockOffset = new(offset.Seconds())
		}
		all = append(all, node)
	}
	return all, err
}

// Clocks returns the current time of this process and of the database.
func (d *Diagnosis) Clocks() (own, database time.Time) {
	now := d.clock.Now()
	return now.UTC(), d.clock.ToDatabase(now)
}
