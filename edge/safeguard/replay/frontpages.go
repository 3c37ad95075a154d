package replay

import (
	"crypto/tls"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/affected"
)

// maxFrontPages limits the hosts of a zone whose front page is evaluated without samples.
const maxFrontPages = 1000

// reportFrontPages reports the sites that would turn a stranger away from their front page, or send
// it a harmful header. It covers the hosts whose visitors are unknown. For the others, the samples
// show whether anyone is affected.
func (z *zoneRun) reportFrontPages() {
	if len(z.edits.parts) == 0 {
		return
	}
	hosts, remaining := servedHosts(z.change.Before), servedHosts(z.change.After)
	for i := range z.sampled {
		s := &z.sampled[i]
		r := s.Request()
		// A redirect of the node, as to HTTPS, does not show that anyone has used the site.
		reachedBackend := !s.Local && s.Status != 0
		if reachedBackend && (s.Status < http.StatusBadRequest || r.Path == "/") {
			delete(hosts, r.Host)
		}
	}
	maps.DeleteFunc(hosts, func(host string, _ bool) bool {
		return strings.HasPrefix(host, "*") || !remaining[host] || z.After.Host(host) != z.change.After
	})
	if len(hosts) > maxFrontPages { // with fewer, comparing the zones costs more than it saves
		reached := affected.Between(z.change.Before.Config, z.change.After.Config)
		maps.DeleteFunc(hosts, func(host string, _ bool) bool { return reached.Spares(host) })
	}
	ordered := slices.Sorted(maps.Keys(hosts))
	if len(ordered) > maxFrontPages {
		z.omittedFrontPages = len(ordered) - maxFrontPages
		ordered = z.editedFirst(ordered)[:maxFrontPages]
	}
	for _, host := range ordered {
		z.checkFrontPage(host)
	}
}

// editedFirst moves the hosts whose own site differs ahead of those that only a rule or setting reaches.
func (z *zoneRun) editedFirst(hosts []string) []string {
	var edited, others []string
	was, now := z.change.Before.Config.LoadBalancers, z.change.After.Config.LoadBalancers
	for _, host := range hosts {
		name, _ := zone.ParseName(host) // the hosts come from names
		if reflect.DeepEqual(was[name], now[name]) {
			others = append(others, host)
		} else {
			edited = append(edited, host)
		}
	}
	return append(edited, others...)
}

// frontPageCoverage reports the front pages that the limit has omitted, if any.
func (z *zoneRun) frontPageCoverage() []evidence.EditCoverage {
	if z.omittedFrontPages == 0 {
		return nil
	}
	return []evidence.EditCoverage{{Kind: evidence.CoverageHosts, Checked: maxFrontPages, Total: uint64(maxFrontPages + z.omittedFrontPages)}}
}

func (z *zoneRun) checkFrontPage(host string) {
	page := &learned.Entry{
		Name: host, Method: http.MethodGet, Path: "/", Program: "Mozilla", Header: "Accept: text/html\nAccept-Language: en\n",
		Status: http.StatusOK, Response: "Content-Type: text/html\n",
	}
	if certificate, _ := z.Before.Certificate(host); certificate != nil {
		page.TLSVersion = tls.VersionTLS13
	}
	v := newExchange(z.Before, new(traffic.SampleOf(page)))
	r := &v.request
	before, after := respond(z.Before, r, v.response.Header), respond(z.After, r, v.response.Header)
	if before.same(after) && maps.EqualFunc(before.response, after.response, slices.Equal) {
		return
	}
	f := z.count(v, before)
	if before.served {
		// Its status is unknown, and a stranger without a password has not seen the page.
		f.Before, f.Harmful = "served", before.open()
	}
	f.visit, f.Example, f.Samples = v, Example(r), 0
	template := f
	differs, _ := z.compare(&f.ImpactEffect, z.change, r, before, after, func(*traffic.Request) bool { return false })
	if differs && f.Harmful {
		z.blame(&f, before, after)
		z.add(f)
	} else if before.served && after.served {
		z.checkHeaders(template, before, after)
	}
}
