package doctor

import (
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
)

// NameServers returns the name servers to set at a zone's registrar, or nil if none is known.
func NameServers(e *client.ZoneEndpoints) []string {
	own := serversWith(e.Delegation, zonedns.Current, zonedns.Behind)
	namesNodes := slices.ContainsFunc(e.NameServers, func(name string) bool {
		return slices.Contains(e.PlatformNameServers, name) || slices.Contains(own, name)
	})
	if len(e.PlatformNameServers) > 0 && !namesNodes {
		return e.PlatformNameServers
	}
	// An imported zone's NS records may still name the old provider.
	foreign := serversWith(e.Delegation, zonedns.Foreign)
	return slices.DeleteFunc(slices.Clone(e.NameServers), func(name string) bool {
		trusted := slices.Contains(e.PlatformNameServers, name) || slices.Contains(own, name)
		return slices.Contains(foreign, name) && !trusted
	})
}

// NameServersKnown reports whether the result of NameServers comes from an operator or an observation,
// rather than from the zone's records alone.
func NameServersKnown(e *client.ZoneEndpoints) bool {
	return len(e.PlatformNameServers) > 0 || serversWith(e.Delegation, zonedns.Current, zonedns.Behind) != nil
}

// serversWith returns the names of the delegated servers that have one of the findings. d may be nil.
func serversWith(d *client.Delegation, findings ...zonedns.Finding) (names []string) {
	if d == nil {
		return nil
	}
	for _, s := range d.Servers {
		if slices.Contains(findings, zonedns.Finding(s.Finding)) && !slices.Contains(names, s.Name) {
			names = append(names, s.Name)
		}
	}
	return names
}
