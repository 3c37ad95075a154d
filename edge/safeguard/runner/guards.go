package runner

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/edge/sites"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
	"github.com/guardyn-edge/guardyn/zone/guards"
)

// This file chooses the request with which a guard is tested. For the password of /reports, that is
// usually /reports. If a rule redirects that path, the guard would never see it, so a path below it
// is taken. A rule has no path field, so its candidates come from its expression.

// maxGuardCandidates limits the requests that are evaluated to find one that reaches a guard.
const maxGuardCandidates = 1000

// A GuardProbe is a stranger's request for something that a guard protects.
type GuardProbe struct {
	Guard   guards.Guard
	Request traffic.Request
	// Unreached is the reason that no request was found to reach the guard, or is empty.
	Unreached string
	// AsksService means that the probe may send a request to an authentication service.
	AsksService bool

	zone *edge.Zone
}

// ProbeFor returns the probe of a guard of z, with client as the stranger's address. A rule is tried on
// each of hosts.
func ProbeFor(z *edge.Zone, g guards.Guard, hosts []string, client netip.Addr) GuardProbe {
	unreached := GuardProbe{Guard: g, Unreached: "no URL was found that leads to it"}
	if g.Host != "" {
		hosts = []string{g.Host}
	}
	paths := candidatePaths(z, g)
	paths = paths[:min(len(paths), maxGuardCandidates)]
	hosts = hosts[:min(len(hosts), maxGuardCandidates/len(paths))]
	for _, host := range hosts {
		for _, path := range paths {
			r := strangersRequest(z, host, path, client)
			d := decide(z, &r)
			if !slices.ContainsFunc(d.Auth, func(rule *rules.Rule) bool { return isRuleOf(g, rule) }) {
				continue
			}
			if d.Outcome == decision.Forward {
				return GuardProbe{Guard: g, Request: r, AsksService: slices.ContainsFunc(d.Auth, asksService), zone: z}
			}
			unreached.Unreached = fmt.Sprintf("a stranger first gets %d from %s", d.Status, d.Cause())
		}
	}
	return unreached
}

func candidatePaths(z *edge.Zone, g guards.Guard) (paths []string) {
	starts := append(replay.NamedPaths(g.Expression), cmp.Or(g.Prefix, "/"))
	if g.Host != "" {
		// A site that has only paths serves nothing at its root.
		starts = append(starts, slices.Sorted(maps.Keys(z.Sites.Site(g.Host).Config.Paths))...)
	}
	for _, start := range starts {
		paths = append(paths, start, strings.TrimSuffix(start, "/")+"/"+UserAgent)
	}
	return paths
}

func strangersRequest(z *edge.Zone, host, path string, client netip.Addr) traffic.Request {
	r := traffic.Request{
		Method: http.MethodGet, Host: strings.Replace(host, "*", "any", 1), Path: path, ProtoMajor: 1, ProtoMinor: 1, Peer: client,
		Header: http.Header{"User-Agent": {UserAgent}, "Accept": {"text/html,*/*"}},
	}
	// Some services refuse plain HTTP, so a site that still awaits its certificate is tested as it will be.
	if balancer.DeclaresTLS(z.Config, r.Host) {
		r.SNI, r.TLSVersion = r.Host, tls.VersionTLS13
	}
	return r
}

func decide(z *edge.Zone, sent *traffic.Request) (d decision.Decision) {
	r := decision.Request{NoCache: true, Request: rules.Request{
		Host: sent.Host, Method: sent.Method, Scheme: Scheme(sent), Version: "1.1", SNI: sent.SNI,
		Header: sent.Header.Clone(), Client: sent.Peer, Zone: z.Config.Name.String(), DryRun: true,
	}}
	if err := r.SetTarget(r.Host, sent.Path); err == nil {
		decision.Decide(&d, z, &r, nil)
	}
	return d
}

func isRuleOf(g guards.Guard, rule *rules.Rule) bool {
	if g.Host == "" {
		return rule.Index == g.Rule
	}
	return decision.RuleName(rule) == sites.GuardName(g.Host, g.Prefix)
}

func asksService(rule *rules.Rule) bool { return rule.Action == zone.ActionForwardAuth }
