package control

import (
	"github.com/guardyn-edge/guardyn/internal/kinds"
	"github.com/guardyn-edge/guardyn/zone"
)

// ObjectKind identifies a type of zone configuration other than DNS records.
type ObjectKind string

// Object kinds. A ruleset is named by its phase. Load balancers and TLS hosts are named by host
// name. The settings and the cache policy are both named "zone".
const (
	KindRuleset      ObjectKind = "ruleset"       // body: []zone.Rule
	KindList         ObjectKind = "list"          // zone.List
	KindPool         ObjectKind = "pool"          // zone.Pool
	KindLoadBalancer ObjectKind = "load_balancer" // zone.LoadBalancer
	KindCachePolicy  ObjectKind = "cache_policy"  // zone.CachePolicy
	KindTLSHost      ObjectKind = "tls_host"      // zone.TLSHost
	KindFunction     ObjectKind = "function"      // zone.Function
	KindSettings     ObjectKind = "settings"      // zone.Settings
)

// Rulesets returns the accessor for rulesets, which are named by phase.
func (s *Service) Rulesets() Objects[[]zone.Rule] { return ObjectsOf(s, kinds.Ruleset) }

// Lists returns the accessor for lists.
func (s *Service) Lists() Objects[zone.List] { return ObjectsOf(s, kinds.List) }

// Pools returns the accessor for origin pools.
func (s *Service) Pools() Objects[zone.Pool] { return ObjectsOf(s, kinds.Pool) }

// LoadBalancers returns the accessor for load balancers, which are named by host.
func (s *Service) LoadBalancers() Objects[zone.LoadBalancer] { return ObjectsOf(s, kinds.LoadBalancer) }

// TLSHosts returns the accessor for TLS hosts, which are named by host.
func (s *Service) TLSHosts() Objects[zone.TLSHost] { return ObjectsOf(s, kinds.TLSHost) }

// Functions returns the accessor for functions.
func (s *Service) Functions() Objects[zone.Function] { return ObjectsOf(s, kinds.Function) }

// CachePolicy returns the accessor for a zone's cache policy. Its methods ignore the object name.
func (s *Service) CachePolicy() Objects[zone.CachePolicy] { return ObjectsOf(s, kinds.CachePolicy) }

// Settings returns the accessor for a zone's settings. Its methods ignore the object name.
func (s *Service) Settings() Objects[zone.Settings] { return ObjectsOf(s, kinds.Settings) }
