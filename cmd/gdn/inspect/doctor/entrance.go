package doctor

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
)

const (
	// maxEntrances limits the addresses that are tried for a name.
	maxEntrances = 64
	// maxRemoteNodes limits the addresses of nodes that the console tries.
	maxRemoteNodes = 4
	probeTimeout   = 2 * connectTimeout
)

var standardPorts = map[string]uint16{"http": 80, "https": 443}

// entrance is an address at which requests for a host arrive.
type entrance struct {
	// listed is set if the control plane lists the address for a node, and published if DNS has it.
	listed, published bool
	http, https       port
}

// port is where an entrance accepts one scheme.
type port struct {
	address netip.AddrPort // invalid if the scheme is off
	// probe is a request that nodes respond to themselves. reachesNode is set if one did.
	probe       hop
	reachesNode bool
}

func (e *entrance) addr() netip.Addr  { return e.http.address.Addr() }
func (e *entrance) reachesNode() bool { return e.http.reachesNode || e.https.reachesNode }
func (e *entrance) open() bool        { return e.http.open() || e.https.open() }

func (e *entrance) port(scheme string) *port {
	if scheme == "https" {
		return &e.https
	}
	return &e.http
}

// open reports whether the port accepts requests. A proxy at that address may pass the probe on to
// a slow origin, so the response need not have arrived.
func (p *port) open() bool {
	return p.probe.stage > awaitingHeader || (p.probe.stage == awaitingHeader && p.probe.timedOut())
}

// findEntrances lists the nodes' addresses and the published ones.
func (h *host) findEntrances() {
	for _, l := range h.nodes.Listeners {
		plain, err := netip.ParseAddrPort(l.HTTP)
		onOtherMachine := plain.Addr().IsLoopback() && !h.Local
		full := h.Remote && len(h.entrances) == maxRemoteNodes
		if err != nil || onOtherMachine || full {
			continue
		}
		secure, _ := netip.ParseAddrPort(l.HTTPS)
		h.entrances = append(h.entrances, &entrance{listed: true, http: port{address: plain}, https: port{address: secure}})
	}
	for _, a := range h.addresses {
		plain, secure := netip.AddrPortFrom(a, standardPorts["http"]), netip.AddrPortFrom(a, standardPorts["https"])
		i := slices.IndexFunc(h.entrances, func(e *entrance) bool {
			standard := e.http.address == plain && (e.https.address == secure || !e.https.address.IsValid())
			// The users of a local fleet type its ports.
			return standard || (h.nodes.LoopbackOnly && e.addr() == a)
		})
		switch {
		case i >= 0:
			h.entrances[i].published = true
		case h.Remote, len(h.entrances) >= maxEntrances, scopeOf(a) == unusable:
			h.unvisited = append(h.unvisited, a)
		default:
			h.entrances = append(h.entrances, &entrance{published: true, http: port{address: plain}, https: port{address: secure}})
		}
	}
}

// probeEntrances finds out which ports are open, and which of them lead to a node.
func (h *host) probeEntrances(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var running sync.WaitGroup
	for _, e := range h.entrances {
		for scheme := range standardPorts {
			p := e.port(scheme)
			if !p.address.IsValid() {
				continue
			}
			running.Go(func() {
				p.probe = h.request(ctx, p.address, h.url(scheme, reachcheck.Path), nil)
				p.reachesNode = p.probe.text == reachcheck.Response(h.zoneID, h.name.String())
			})
		}
	}
	running.Wait()
	h.nearest = filter(h.entrances, func(e *entrance) bool { return e.listed && e.open() })
	if len(h.nearest) == 0 {
		h.nearest = filter(h.entrances, (*entrance).reachesNode)
	}
}

func (h *host) url(scheme, path string) *url.URL {
	return &url.URL{Scheme: scheme, Host: h.name.String(), Path: path}
}

// publishedAt returns the entrance of a published address, or nil if it was not tried.
func (h *host) publishedAt(a netip.Addr) *entrance {
	for _, e := range h.entrances {
		if e.published && e.addr() == a {
			return e
		}
	}
	return nil
}

// label names an entrance. Tenants see only the addresses that are meant for visitors.
func (h *host) label(e *entrance) string {
	if h.operator || e.published || h.isNode(e.addr()) {
		return h.show([]netip.Addr{e.addr()})
	}
	return "a node"
}

// scope says from where an address can be reached.
type scope int

const (
	unusable scope = iota // such as link-local and multicast addresses
	ownMachine
	ownNetwork
	anywhere
)

var carrierGradeNAT = netip.MustParsePrefix("100.64.0.0/10")

func scopeOf(a netip.Addr) scope {
	switch {
	case a.IsLoopback():
		return ownMachine
	case !a.IsGlobalUnicast():
		return unusable
	case a.IsPrivate(), carrierGradeNAT.Contains(a.Unmap()):
		return ownNetwork
	}
	return anywhere
}

// widestScope returns the scope of the most widely reachable address, or anywhere if there is none.
func widestScope(addresses []netip.Addr) (widest scope) {
	if len(addresses) == 0 {
		return anywhere
	}
	for _, a := range addresses {
		widest = max(widest, scopeOf(a))
	}
	return widest
}
