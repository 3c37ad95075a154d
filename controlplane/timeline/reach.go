package timeline

import (
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/exposure"
	"github.com/guardyn-edge/guardyn/zone/zonediff"
)

// maxReachObjects limits the edited objects of an entry whose Reach is worked out.
const maxReachObjects = 50

// Reach describes the requests that an entry can affect. The zero value means any.
type Reach struct {
	DNSOnly bool
	Hosts   []string // if it edits only these sites, or their records or certificates
	// Names is set instead if it edits something that hosts may share, and its edits are known.
	Names *Names
}

// Names lists the hosts and pools that the edits of an entry name.
type Names struct{ Hosts, Pools []string }

func reachOf(zones []plan.ZoneChange) Reach {
	if len(zones) != 1 || zones[0].Action != snapshot.ActionChange || len(zones[0].Objects) > maxReachObjects {
		return Reach{}
	}
	objects, unreadable := editsOfObjects(zones[0].Objects)
	if len(unreadable) > 0 {
		return Reach{}
	}
	sites := zonediff.SitesOf(zones[0].Name, objects, func() Prefixes { return nil })
	var named Names
	isShared := false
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
			isShared = true
		}
		if host != "" {
			named.Hosts = append(named.Hosts, host)
		}
		switch object.Kind {
		case zonediff.Pool:
			named.Pools = append(named.Pools, object.Name)
		case zonediff.Ruleset:
			named.Hosts = append(named.Hosts, hostsOfEditedRules(edits[0])...)
		}
	}
	slices.Sort(named.Hosts)
	named.Hosts = slices.Compact(named.Hosts)
	switch {
	case !isShared:
		return Reach{DNSOnly: named.Hosts == nil, Hosts: named.Hosts}
	case len(named.Hosts) > maxReachObjects:
		return Reach{}
	}
	return Reach{Names: &named}
}

// hostsOfEditedRules returns the hosts to which the added, removed and changed rules of a ruleset
// are limited.
func hostsOfEditedRules(e zonediff.Edit) (hosts []string) {
	before, after := e.Versions()
	was, _ := before.([]zone.Rule)
	now, _ := after.([]zone.Rule)
	for _, r := range slices.Concat(was, now) {
		isSame := func(other zone.Rule) bool { return other.Expression == r.Expression && reflect.DeepEqual(other, r) }
		if !slices.ContainsFunc(was, isSame) || !slices.ContainsFunc(now, isSame) {
			hosts = append(hosts, exposure.HostsOf(&r)...)
		}
	}
	return hosts
}
