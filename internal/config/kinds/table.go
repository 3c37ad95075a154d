// Package kinds is the table of zone object kinds: everything in a zone except its DNS records.
// The control plane, the store, the API, GitOps and the CLI all take their names, limits and
// validation from it. See docs/internals/extending.md for how to add a kind.
package kinds

import (
	"fmt"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/config/balancer"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/zone"
)

// All returns every kind, in the order of a zone's YAML file.
func All() []*Kind {
	return []*Kind{
		Ruleset.Kind, List.Kind, Pool.Kind, LoadBalancer.Kind, CachePolicy.Kind, TLSHost.Kind,
		Function.Kind, Settings.Kind,
	}
}

// The kinds. They must not be modified.
var (
	Ruleset = define(Kind{
		ID: "ruleset", Noun: "ruleset", Key: "rulesets", Naming: ByPhase, Envelope: "rules",
	}, Of[[]zone.Rule]{
		Normalize: normalizeRules,
		review:    reviewRules,
		Describe:  func(r []zone.Rule) string { return plural.Count(len(r), "rule") },
		set:       func(z *zone.Zone, name string, r []zone.Rule) error { return put(&z.Rulesets, zone.Phase(name), r) },
	})

	List = define(Kind{
		ID: "list", Noun: "list", Key: "lists", Naming: ByName, MaxBytes: LargeBytes,
	}, Of[zone.List]{
		Normalize: ignoreName(zone.List.Normalize),
		review:    reviewList,
		Describe:  func(l zone.List) string { return plural.Count(len(l.Items), "item") },
		set:       func(z *zone.Zone, name string, l zone.List) error { return put(&z.Lists, name, l) },
	})

	Pool = define(Kind{
		ID: "pool", Noun: "pool", Key: "pools", Naming: ByName,
	}, Of[zone.Pool]{
		Normalize:     ignoreName(zone.Pool.Normalize),
		WithSecrets:   func(p, from zone.Pool) zone.Pool { p.TLS.SealedKey = from.TLS.SealedKey; return p },
		InlineSecrets: true,
		sealedKey:     func(p zone.Pool) string { return p.TLS.SealedKey },
		inherit:       inheritClientKey,
		CheckWrite:    checkClientKey,
		review:        reviewPool,
		Describe:      func(p zone.Pool) string { return plural.Count(len(p.Origins), "origin") },
		set:           func(z *zone.Zone, name string, p zone.Pool) error { return put(&z.Pools, name, p) },
	})

	LoadBalancer = define(Kind{
		ID: "load_balancer", Noun: "load balancer", Key: "load_balancers", Naming: ByHost,
	}, Of[zone.LoadBalancer]{
		Normalize:  ignoreName(normalizeBalancer),
		ForViewer:  balancerForViewer,
		inherit:    inheritBalancer,
		CheckWrite: checkBalancer,
		review:     reviewBalancer,
		Describe:   describeBalancer,
		set:        func(z *zone.Zone, name string, b zone.LoadBalancer) error { return putHost(&z.LoadBalancers, name, b) },
	})

	CachePolicy = define(Kind{
		ID: "cache_policy", Noun: "cache policy", Key: "cache_policy",
	}, Of[zone.CachePolicy]{
		Normalize: ignoreName(zone.CachePolicy.Normalize),
		set:       func(z *zone.Zone, _ string, p zone.CachePolicy) error { z.CachePolicy = p; return nil },
	})

	TLSHost = define(Kind{
		ID: "tls_host", Noun: "TLS host", Key: "tls_hosts", Naming: ByHost,
	}, Of[zone.TLSHost]{
		Normalize:  normalizeTLSHost,
		ForViewer:  func(h zone.TLSHost) zone.TLSHost { h.SealedKey = ""; return h },
		sealedKey:  func(h zone.TLSHost) string { return h.SealedKey },
		inherit:    inheritUpload,
		CheckWrite: checkTLSUpload,
		review:     reviewTLSHost,
		Describe:   describeTLSHost,
		set:        func(z *zone.Zone, name string, h zone.TLSHost) error { return putHost(&z.TLSHosts, name, h) },
	})

	Function = define(Kind{
		ID: "function", Noun: "function", Key: "functions", Naming: ByName, MaxBytes: LargeBytes,
	}, Of[zone.Function]{
		Normalize:   ignoreName(zone.Function.Normalize),
		WithSecrets: func(f, from zone.Function) zone.Function { f.Secrets = from.Secrets; return f },
		review:      reviewFunction,
		Describe:    func(f zone.Function) string { return fmt.Sprintf("%d bytes", len(f.Module)) },
		set:         func(z *zone.Zone, name string, f zone.Function) error { return put(&z.Functions, name, f) },
	})

	Settings = define(Kind{
		ID: "settings", Noun: "settings", Key: "settings",
	}, Of[zone.Settings]{
		Normalize: ignoreName(zone.Settings.Normalize),
		set:       func(z *zone.Zone, _ string, s zone.Settings) error { z.Settings = s; return nil },
	})
)

func describeBalancer(b zone.LoadBalancer) string {
	text := "pools " + strings.Join(b.Pools, ", ")
	if len(b.Pools) == 0 && b.Files != nil {
		text = "files in " + b.Files.Directory
	}
	if b.PHP != nil {
		text += ", PHP in " + b.PHP.Root
	}
	if balancer.HasOnlyPaths(b) {
		text = "only paths"
	}
	if b.Redirect != "" {
		text = "redirect to " + b.Redirect
	}
	if b.DNSOnly {
		text += " (DNS only)"
	}
	return text
}
