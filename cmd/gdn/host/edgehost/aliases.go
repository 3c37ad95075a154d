package edgehost

import (
	"cmp"
	"context"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/alias"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/protocol/problem"
)

// prepareAliases resolves the new external targets of v, so that it can answer as soon as it is live.
// It returns all of its external targets.
func (e *Edge) prepareAliases(ctx context.Context, v *edge.View) []alias.Name {
	external := externalTargets(e, v)
	if e.cfg.DNSAddr != Off {
		e.aliases.Prepare(ctx, external)
	}
	return external
}

func externalTargets(e *Edge, v *edge.View) (external []alias.Name) {
	if e.cfg.DNSAddr == Off {
		return nil
	}
	for a := range v.Aliases() {
		if a.External != "" {
			external = append(external, alias.Name{Wire: a.External, Zone: a.Zone.Config.ID})
		}
	}
	return external
}

// addAliasProblems adds the aliases of v that get SERVFAIL or an outdated answer.
func addAliasProblems(r *problem.Report, v *edge.View, failing map[string]alias.Failure) {
	affected := map[*edge.Zone]bool{}
	for a := range v.Aliases() {
		if _, fails := failing[a.External]; fails || a.Err != nil {
			affected[a.Zone] = true
		}
	}
	for z := range affected {
		for a := range v.AliasesOf(z) {
			p := problem.Problem{Object: problem.Object{Kind: problem.Alias, Name: a.Record.Name.String()}, Code: problem.AliasUnresolved}
			f, fails := failing[a.External]
			// Workspaces share targets, so the start of the failure could reveal another's alias.
			switch p.Detail = f.Detail; {
			case a.Err != nil:
				p.Cause = "it gets SERVFAIL, because its target " + a.Record.Content + " does not resolve: " + cmp.Or(f.Cause, a.Err.Error())
			case fails:
				p.Code, p.Cause = problem.AliasStale, "its answer is outdated or incomplete, because its target "+a.Record.Content+" does not resolve: "+f.Cause
			default:
				continue
			}
			r.Add(string(z.Config.ID), p)
		}
	}
}

var (
	descAliasLookups      = desc("alias_lookups_total", "Lookups of external alias targets, by result: succeeded or failed.", "result")
	descAliasTargets      = desc("alias_targets", "External alias targets that the node resolves.")
	descAliasFailing      = desc("alias_targets_failing", "External alias targets whose last lookup failed.")
	descAliasesUnresolved = desc("aliases_unresolved", "Aliases that get SERVFAIL for A, AAAA or both.")
)

func (e *Edge) collectAliases(gauge func(*prometheus.Desc, float64, ...string), count func(*prometheus.Desc, uint64, ...string)) {
	s, unresolved := e.aliases.Stats(), 0.0
	if v := e.live.Load(); v != nil && e.cfg.DNSAddr != Off {
		var buf [rrset.MaxName]byte
		for a := range v.Aliases() {
			if v.Flatten(a.Alias, dns.TypeA, &buf).Err != nil || v.Flatten(a.Alias, dns.TypeAAAA, &buf).Err != nil {
				unresolved++
			}
		}
	}
	count(descAliasLookups, s.Succeeded, "succeeded")
	count(descAliasLookups, s.Failed, "failed")
	gauge(descAliasTargets, float64(s.Targets))
	gauge(descAliasFailing, float64(s.Failing))
	gauge(descAliasesUnresolved, unresolved)
}
