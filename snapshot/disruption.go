package snapshot

import (
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
	"github.com/guardyn-edge/guardyn/zone"
)

// Values of Line.Kind and disruption.kind. kindZone refers to the whole zone.
const (
	kindZone      = "zone"
	kindDNS       = "dns"
	kindRules     = "rules"
	kindLists     = "lists"
	kindPools     = "pools"
	kindBalancers = "balancers"
	kindCache     = "cache"
	kindTLS       = "tls"
	kindFunctions = "functions"
	kindSettings  = "settings"
	kindCeilings  = "ceilings"
)

// deed is the type of a change: added, removed or changed.
type deed string

const (
	added   deed = "added"
	removed deed = "removed"
	changed deed = "changed"
)

// disruption specifies whether a class of change can interrupt traffic. The what field selects a
// record type, rule action or property. An empty value is the default for the kind.
type disruption struct {
	kind       string
	what       string
	deed       deed
	disruptive bool
}

// disruptions classifies changes. It deliberately marks few of them, because users would ignore a
// warning on every line. Unlisted changes are not disruptive.
var disruptions = append([]disruption{
	{kindZone, "", added, false},
	{kindZone, "", removed, true},
	{kindZone, "id", changed, false},

	// A change to a record's content counts as a removal and an addition.
	{kindDNS, "A", removed, true},
	{kindDNS, "AAAA", removed, true},
	{kindDNS, "ALIAS", removed, true},
	{kindDNS, "CNAME", removed, true},
	{kindDNS, "DNAME", removed, true},
	{kindDNS, "MX", removed, true},
	{kindDNS, "NS", removed, true},
	{kindDNS, "", removed, false},
	{kindDNS, "", added, false},
	// A new delegation hides existing records at or below its name.
	{kindDNS, "NS over records", added, true},
	// Resolvers follow a new server or digest of a delegation at once.
	{kindDNS, "delegation", added, true},
	{kindDNS, "delegation", removed, true},
	// The name was answered by a wildcard, or a DNAME now covers existing records.
	{kindDNS, "hides records", added, true},
	{kindDNS, "proxied", changed, true},
	{kindDNS, "ttl", changed, false},

	// An edited rule counts as removed and added. A reordered rule counts as changed.
	{kindRules, string(zone.ActionBlock), added, true},
	{kindRules, string(zone.ActionBlock), removed, true},
	{kindRules, string(zone.ActionBlock), changed, true},
	{kindRules, string(zone.ActionRedirect), added, true},
	{kindRules, string(zone.ActionRedirect), removed, true},
	{kindRules, string(zone.ActionRedirect), changed, true},
	{kindRules, string(zone.ActionRateLimit), added, true}, // blocks requests over the limit
	{kindRules, string(zone.ActionRateLimit), removed, true},
	{kindRules, string(zone.ActionRateLimit), changed, true},
	{kindRules, string(zone.ActionRoute), added, true}, // switches to another pool
	{kindRules, string(zone.ActionRoute), removed, true},
	{kindRules, string(zone.ActionRoute), changed, true},
	{kindRules, string(zone.ActionFunction), added, true}, // replaces the origin's response
	{kindRules, string(zone.ActionFunction), removed, true},
	{kindRules, string(zone.ActionFunction), changed, true},
	{kindRules, string(zone.ActionRewrite), added, true}, // changes what later rules and the origin see
	{kindRules, string(zone.ActionRewrite), removed, true},
	{kindRules, string(zone.ActionRewrite), changed, true},
	{kindRules, string(zone.ActionForwardAuth), added, true},
	{kindRules, string(zone.ActionForwardAuth), removed, true},
	{kindRules, string(zone.ActionForwardAuth), changed, true},
	// Without an allow or skip rule, later rules may block the requests that it matched.
	{kindRules, string(zone.ActionAllow), added, false},
	{kindRules, string(zone.ActionAllow), removed, true},
	{kindRules, string(zone.ActionAllow), changed, true},
	{kindRules, string(zone.ActionSkip), added, false},
	{kindRules, string(zone.ActionSkip), removed, true},
	{kindRules, string(zone.ActionSkip), changed, true},
	{kindRules, "", added, false},
	{kindRules, "", removed, false},
	{kindRules, "", changed, false},

	// See listDisrupts for lists that rules read.
	{kindLists, "", added, false},
	{kindLists, "", removed, false},
	{kindLists, "", changed, false},

	{kindPools, "", added, false},
	{kindPools, "served name", added, true}, // a default pool replaces the origin of proxied names
	{kindPools, "", removed, true},
	{kindPools, "", changed, true},

	{kindBalancers, "", added, false},
	{kindBalancers, "served name", added, true}, // replaces the host's existing origin
	{kindBalancers, "", removed, true},
	{kindBalancers, "", changed, true},

	{kindCache, "", changed, false},

	{kindTLS, "", added, false},
	{kindTLS, "", removed, true},
	{kindTLS, "", changed, true},

	{kindFunctions, "", added, false},
	{kindFunctions, "", removed, true},
	{kindFunctions, "", changed, true},

	{kindSettings, "", changed, false},

	{kindCeilings, "lower", changed, true},
	{kindCeilings, "", changed, false},
}, disruptiveSettings()...)

func disruptiveSettings() (rows []disruption) {
	for s := range settings.In(settings.Zone) {
		if s.Disruptive {
			rows = append(rows, disruption{kindSettings, s.PlanLabel(), changed, true})
		}
	}
	return rows
}

func disruptive(kind, what string, d deed) bool {
	fallback := false
	for i := range disruptions {
		row := &disruptions[i]
		if row.kind != kind || row.deed != d {
			continue
		}
		if row.what == what {
			return row.disruptive
		}
		if row.what == "" {
			fallback = row.disruptive
		}
	}
	return fallback
}
