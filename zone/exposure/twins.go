package exposure

import (
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
)

// A Twin is a new site without authentication that has exactly the backends of some live sites.
type Twin struct {
	Host      zone.Name
	Originals []zone.Name
}

// Twins returns those of next, if a rule of live may protect their originals. live may be nil.
func Twins(live, next *zone.Zone) (twins []Twin) {
	if live == nil || !hasRule(live, Protects) {
		return nil
	}
	var added []zone.Name
	for host, site := range next.LoadBalancers {
		if _, existed := live.LoadBalancers[host]; !existed && !NeedsAuth(site, "/") {
			added = append(added, host)
		}
	}
	if added == nil {
		return nil
	}

	was, now := versionOf(live), versionOf(next)
	originals := map[string][]zone.Name{}
	for _, host := range slices.SortedFunc(maps.Keys(live.LoadBalancers), zone.Name.Compare) {
		key := was.contentOf(host)
		originals[key] = append(originals[key], host)
	}
	slices.SortFunc(added, zone.Name.Compare)
	for _, host := range added {
		if key := now.contentOf(host); key != "" && originals[key] != nil {
			twins = append(twins, Twin{host, originals[key]})
		}
	}
	return twins
}

// contentOf identifies the backends of a site's front page. It returns "" if there are none.
func (v *version) contentOf(host zone.Name) string {
	backends := v.backendsAt(host, "/")
	if len(backends) == 0 {
		return ""
	}
	slices.Sort(backends)
	return fmt.Sprint(backends)
}
