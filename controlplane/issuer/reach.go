package issuer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// checkTimeout limits a check's lookup, and then its requests.
	checkTimeout = 3 * time.Second
	// maxCheckedAddresses limits the addresses of a name that receive a request.
	maxCheckedAddresses = 4
	// maxStoredTargets limits certstate.Reach.Targets.
	maxStoredTargets = 32
)

// Resolver looks up fully qualified names. net.Resolver implements it.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// NewResolver returns a resolver that queries servers in turn, or the system's if there are none.
func NewResolver(servers []netip.AddrPort) Resolver {
	if len(servers) == 0 {
		return net.DefaultResolver
	}
	var turn atomic.Uint32
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, servers[turn.Add(1)%uint32(len(servers))].String())
	}}
}

// NewCheckTransport returns a transport for Config.CheckTransport.
func NewCheckTransport() http.RoundTripper {
	return &http.Transport{DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 32 << 10}
}

// checkReach tests whether the CA would reach a node when it validates d. It never connects to a
// private address, and its details name none, because tenants choose the name and read the result.
func (i *Issuer) checkReach(ctx context.Context, d certstate.Declaration, nodes []certstate.Node) certstate.Reach {
	if d.Challenge == zone.ChallengeDNS {
		return i.checkNameServers(ctx, d)
	}
	lookup, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	addresses, err := i.cfg.Resolver.LookupNetIP(lookup, "ip", d.Name+".")
	if err != nil || len(addresses) == 0 {
		return unresolved(err)
	}
	targets := make([]string, len(addresses))
	for n, a := range addresses {
		addresses[n] = a.Unmap()
		targets[n] = addresses[n].String()
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	results := make([]certstate.Reach, min(len(addresses), maxCheckedAddresses))
	var requests sync.WaitGroup
	for n := range results {
		a := addresses[n*len(addresses)/len(results)] // includes both families
		requests.Go(func() { results[n] = i.checkAddress(ctx, d, a, nodes) })
	}
	requests.Wait()
	// The CA may use any address. One without a response is ignored beside one that works, because
	// the control plane may lack that IP family.
	rank := []certstate.Verdict{certstate.Elsewhere, certstate.Reached, certstate.Unknown}
	reach := slices.MinFunc(results, func(a, b certstate.Reach) int { return slices.Index(rank, a.Verdict) - slices.Index(rank, b.Verdict) })
	reach.Targets = sortTargets(targets)
	return reach
}

func sortTargets(targets []string) []string {
	slices.Sort(targets)
	return slices.Clone(targets[:min(len(targets), maxStoredTargets)])
}

func unresolved(err error) certstate.Reach {
	if e, ok := errors.AsType[*net.DNSError](err); err == nil || ok && e.IsNotFound {
		return certstate.Reach{Verdict: certstate.Unknown, Detail: "the control plane's resolver finds no address for it"}
	}
	return certstate.Reach{Verdict: certstate.Unknown, Detail: "the control plane cannot resolve it"}
}

func (i *Issuer) checkAddress(ctx context.Context, d certstate.Declaration, a netip.Addr, nodes []certstate.Node) certstate.Reach {
	detail := "it resolves to a private address, which the control plane does not check"
	if originguard.Check(a, nil) == nil {
		switch body, err := i.fetchCheck(ctx, d.Name, a); {
		case err != nil:
			detail = fmt.Sprintf("it resolves to %s, which the control plane cannot reach on port 80", a)
		case body == reachcheck.Response(string(d.Zone), d.Name):
			return certstate.Reach{Verdict: certstate.Reached}
		default:
			return certstate.Reach{Verdict: certstate.Elsewhere, Detail: fmt.Sprintf("it resolves to %s, where another server responds", a)}
		}
	}
	if slices.ContainsFunc(nodes, func(n certstate.Node) bool { return slices.Contains(n.Addresses, a) }) {
		return certstate.Reach{Verdict: certstate.Reached}
	}
	return certstate.Reach{Verdict: certstate.Unknown, Detail: detail}
}

// fetchCheck returns the start of the response from address a. It follows no redirect.
func (i *Issuer) fetchCheck(ctx context.Context, host string, a netip.Addr) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	url := "http://" + netip.AddrPortFrom(a, 80).String() + reachcheck.Path
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	r.Host = host
	r.Header.Set("User-Agent", "guardyn")
	resp, err := i.cfg.CheckTransport.RoundTrip(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 128))
	return string(body), err
}

// checkNameServers is checkReach for dns-01.
func (i *Issuer) checkNameServers(ctx context.Context, d certstate.Declaration) certstate.Reach {
	unknown := certstate.Reach{Verdict: certstate.Unknown, Detail: "the control plane cannot check its name servers"}
	name, err := challengeName(d.Name)
	if err != nil || i.cfg.NameServers == nil {
		return unknown
	}
	reach, err := i.cfg.NameServers.Reach(ctx, d.Zone, name)
	if err != nil {
		return unknown
	}
	reach.Targets = sortTargets(reach.Targets)
	return reach
}
