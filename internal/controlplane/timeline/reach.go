package timeline

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/config/outline"
	"github.com/guardyn-edge/guardyn/internal/config/zonediff"
	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// maxReachObjects limits the edited objects of an entry whose Reach is worked out.
const maxReachObjects = 50

// Reach describes the requests that an entry can affect. The zero value means any.
type Reach struct {
	DNSOnly bool
	Hosts   []string // if it edits only these sites, or their records or certificates
}

func reachOf(zones []plan.ZoneChange) Reach {
	if len(zones) != 1 || zones[0].Action != snapshot.ActionChange || len(zones[0].Objects) > maxReachObjects {
		return Reach{}
	}
	objects, unreadable := editsOfObjects(zones[0].Objects)
	if len(unreadable) > 0 {
		return Reach{}
	}
	sites := outline.SitesOf(zones[0].Name, objects, func() Prefixes { return nil })
	var hosts []string
	for _, edits := range objects {
		object, host := edits[0].Object, sites.HostOf(edits)
		if object.Kind == zonediff.Records {
			if !(change.Item{Name: object.Name, Type: object.Type}).AffectsHTTP() {
				continue
			}
			if object.Type.Proxiable() { // a delegation also affects the names below it
				host = object.Name
			}
		}
		if object.Kind == zonediff.TLSHost && host == "" { // nodes select a certificate by this name alone
			host = object.Name
		}
		if host == "" || strings.HasPrefix(host, "*") {
			return Reach{}
		}
		hosts = append(hosts, host)
	}
	slices.Sort(hosts)
	return Reach{DNSOnly: hosts == nil, Hosts: slices.Compact(hosts)}
}
