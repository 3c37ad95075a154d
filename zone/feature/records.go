package feature

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/zone"
)

func anyRecord(match func(zone.Record) bool) func(*zone.Zone) bool {
	return func(z *zone.Zone) bool { return slices.ContainsFunc(z.Records, match) }
}

// hasAliases includes a flattened CNAME, which older nodes would serve as a CNAME at the apex.
func hasAliases(z *zone.Zone) bool {
	return slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.Type == zone.TypeALIAS || r.Flattened(z.Name) })
}

// hasUnusualName checks targets only for invalid A-labels, because all nodes accept escapes there.
func hasUnusualName(r zone.Record) bool {
	target := r.Target()
	return !r.Name.IsPlain() || strings.Contains(target.String(), "xn--") && !target.IsPlain()
}

func hasZeroTTL(z *zone.Zone) bool {
	return z.Settings.SOA.ZeroTTL || z.Settings.SOA.ZeroMinimum ||
		slices.ContainsFunc(z.Records, func(r zone.Record) bool { return r.ZeroTTL })
}
