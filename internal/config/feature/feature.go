// Package feature lists the zone configuration that older nodes cannot serve. Nodes report the
// features of their build, and the control plane does not publish a zone that needs one that an
// active node lacks.
package feature

import (
	"maps"
	"reflect"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/config/balancer"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// Feature is a snapshot field or record shape that was added after the first release.
type Feature struct {
	// Name identifies the feature in the node protocol. It is snake_case and never changes.
	Name string
	// UsedBy reports whether z, in its served form, needs the feature.
	UsedBy func(z *zone.Zone) bool
}

// TrafficEvidence is the feature of nodes that replay traffic, report counts and run zone checks.
const TrafficEvidence = settings.FeatureTrafficEvidence

// Compression is the feature of nodes that compress responses.
const Compression = settings.FeatureCompression

// SiteOptions is the feature of nodes that apply a load balancer's options for its host and paths.
const SiteOptions = "site_options"

// SiteFiles is the feature of nodes that serve directories, and enforce their grants.
const SiteFiles = "site_files"

// OriginGrants is the feature of nodes that enforce grants of private ranges. No zone needs it.
const OriginGrants = "origin_grants"

// ZoneDNS is the feature of nodes that sign and transfer zones, and accept updates. No snapshot needs it.
const ZoneDNS = "zone_dns"

// UpdateLog is the feature of nodes that serve dynamic updates before they are published.
const UpdateLog = "update_log"

// All returns the features that this build supports.
func All() []Feature {
	return append([]Feature{
		{"managed_certificates", hasManagedHosts},
		{"heuristic_freshness", func(z *zone.Zone) bool { return z.CachePolicy.HeuristicFreshness }},
		{"pool_timeouts", anyPool(func(p zone.Pool) bool { return p.Timeouts != zone.PoolTimeouts{} })},
		{"pool_retry", anyPool(func(p zone.Pool) bool { return p.Timeouts.Retry != 0 })},
		{"pool_tls", anyPool(func(p zone.Pool) bool { return p.TLS != zone.OriginTLS{} })},
		{"pool_max_requests", anyPool(func(p zone.Pool) bool { return p.MaxRequests != 0 })},
		{"alias_records", hasAliases},
		{"alias_families", anyRecord(func(r zone.Record) bool { return zone.AliasType(r) != 0 })},
		{"any_octet_names", anyRecord(hasUnusualName)},
		{"txt_strings", anyRecord(zone.Record.HasStringBoundaries)},
		{"zero_ttl", hasZeroTTL},
		{"function_secrets", hasFunctionSecrets},
		{"computed_values", anyRule(computesValues)},
		{"query_params", anyRule(readsQueryParams)},
		{"forward_auth", anyRule(authenticates)},
		{"forwarded_header_rules", anyRule(changesForwardedHeader)},
		{SiteOptions, hasSiteOptions},
		{"dns_load_balancers", func(z *zone.Zone) bool { return len(balancer.DNSOnly(z)) > 0 }},
		{"always_header_rules", anyRule(func(_ zone.Phase, r *zone.Rule) bool { return r.Parameters.Always })},
		{"copy_header_prefixes", anyRule(copiesPrefix)},
		{SiteFiles, anyRoute(func(o zone.PathOptions) bool { return o.Files != nil })},
		{"site_headers", anyRoute(func(o zone.PathOptions) bool { return o.Headers != nil })},
		{"origin_timeout", anyRoute(func(o zone.PathOptions) bool { return o.OriginTimeout != 0 })},
		{"site_redirects", hasSiteRedirects},
		{"keep_authorization", anyRoute(func(o zone.PathOptions) bool { return o.Auth != nil && o.Auth.KeepAuthorization })},
	}, settingFeatures()...)
}

// settingFeatures returns the features that the table of settings names. Settings can share one.
func settingFeatures() (features []Feature) {
	fields := map[string][][]int{}
	for s := range settings.In(settings.Zone) {
		if s.Feature != "" {
			fields[s.Feature] = append(fields[s.Feature], s.Index(reflect.TypeFor[zone.Settings]()))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		features = append(features, Feature{name, func(z *zone.Zone) bool {
			// Served zones are normalised, so an empty list or map is nil.
			all := reflect.ValueOf(&z.Settings).Elem()
			return slices.ContainsFunc(fields[name], func(index []int) bool { return !all.FieldByIndex(index).IsZero() })
		}})
	}
	return features
}

// HasSiteOptions reports whether b, which is normalised, does more than choose a pool.
func HasSiteOptions(b zone.LoadBalancer) bool {
	b.Pools, b.Fallback, b.Sticky = nil, "", nil
	return !b.DNSOnly && !reflect.ValueOf(b).IsZero()
}

func hasSiteOptions(z *zone.Zone) bool {
	for _, b := range z.LoadBalancers {
		if HasSiteOptions(b) {
			return true
		}
	}
	return false
}

func hasSiteRedirects(z *zone.Zone) bool {
	for _, b := range z.LoadBalancers {
		if b.RewriteRedirects || len(balancer.Destinations(b)) > 0 {
			return true
		}
	}
	return false
}

// anyRoute applies uses to each prefix, and to the corresponding options of each site.
func anyRoute(uses func(zone.PathOptions) bool) func(*zone.Zone) bool {
	return func(z *zone.Zone) bool {
		for _, b := range z.LoadBalancers {
			if uses(zone.PathOptions{Files: b.Files, Headers: b.Headers, OriginTimeout: b.OriginTimeout, Auth: b.Auth}) {
				return true
			}
			for _, o := range b.Paths {
				if uses(o) {
					return true
				}
			}
		}
		return false
	}
}

func hasFunctionSecrets(z *zone.Zone) bool {
	for _, f := range z.Functions {
		if len(f.Secrets) > 0 {
			return true
		}
	}
	return false
}

func anyPool(uses func(zone.Pool) bool) func(*zone.Zone) bool {
	return func(z *zone.Zone) bool {
		for _, p := range z.Pools {
			if uses(p) {
				return true
			}
		}
		return false
	}
}

func hasManagedHosts(z *zone.Zone) bool {
	for _, h := range z.TLSHosts {
		if h.Managed {
			return true
		}
	}
	return false
}

// Names returns the names of all features that this build supports.
func Names() []string {
	names := []string{OriginGrants, ZoneDNS, UpdateLog}
	for _, f := range All() {
		names = append(names, f.Name)
	}
	return names
}
