package snapshot

import (
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// siteOptions warns about maintenance, and about the options of a load balancer that cannot take effect.
func (j *judge) siteOptions(object string, host zone.Name, b *zone.LoadBalancer) {
	if b.HTTPSOnly && !balancer.DeclaresTLS(j.z, host.String()) {
		j.warnOfMissingTLS(object, "the option https_only has no effect, because the site has no TLS host")
	}
	if b.Maintenance {
		argument := host.String()
		if host.IsWildcard() { // a shell would expand it
			argument = "'" + argument + "'"
		}
		const cause = "the site is in maintenance, so visitors get 503 while that option is published"
		warning := j.out.about(object, "maintenance", cause+"; end it with gdn site set %s --maintenance=false --now", argument)
		warning.Cause = cause
		j.out.warnings = append(j.out.warnings, warning)
	}
	for _, name := range b.RedirectFrom {
		if !j.leadsHere(name) {
			j.warn(object, "balancer_unreached", "the name %s redirects to this site, but has no proxied record; add one, "+
				"unless clients get the nodes' addresses elsewhere", name)
		}
	}
	if b.BodyLimit == 0 && len(b.Paths) == 0 {
		return
	}
	ceiling := j.z.Ceilings.Effective().RequestBody
	// The message omits the host, which object already names. Many sites then have the same message,
	// and a plan prints it once.
	checkLimit := func(owner string, limit zone.Size) {
		if limit > ceiling {
			j.warn(object, "body_limit_exceeds_ceiling", "the body_limit of %s is %s, but the plan's request_body ceiling of %s "+
				"applies; an operator raises it with gdn workspace plan set", owner, limit, ceiling)
		}
	}
	checkLimit("the site", b.BodyLimit)
	for _, prefix := range slices.Sorted(maps.Keys(b.Paths)) {
		checkLimit(prefix, b.Paths[prefix].BodyLimit)
	}
}

// alwaysHTTPS warns if that setting applies to no host.
func (j *judge) alwaysHTTPS() {
	lacksCertificates := j.z.Settings.AlwaysHTTPS && j.z.TLSHosts.Len() == 0
	if lacksCertificates && !balancer.ProxyTerminatesTLS(j.z) && slices.ContainsFunc(j.z.Records, isProxied) {
		j.warnOfMissingTLS("settings", "the setting always_https has no effect, because the zone has no TLS host")
	}
}

// warnOfMissingTLS also gives the cause alone, for a front end that has no commands.
func (j *judge) warnOfMissingTLS(object, cause string) {
	warning := j.out.about(object, "tls_missing", "%s; add one with gdn tls add", cause)
	warning.Cause = cause
	j.out.warnings = append(j.out.warnings, warning)
}

// redirectsToSite reports whether a load balancer lists name in redirect_from.
func (j *judge) redirectsToSite(name zone.Name) bool {
	if j.redirecting == nil {
		j.redirecting = map[zone.Name]bool{}
		for b := range balancer.WithRedirectNames(j.z).Values() {
			for _, from := range b.RedirectFrom {
				j.redirecting[from] = true
			}
		}
	}
	return j.redirecting[name]
}
