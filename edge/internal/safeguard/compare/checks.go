package compare

import (
	"bytes"
	"crypto/tls"
	"maps"
	"net/url"
	"slices"
	"strconv"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// addChecks adds the zone's URL checks whose requests the change forwards differently, so that they
// run before any visitor reaches the new backend. The trial runs the others.
func (p *plan) addChecks() {
	checks := p.change.After.Config.Settings.Checks
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		u, err := url.Parse(checks[name].URL)
		if err != nil || checks[name].URL == "" {
			continue
		}
		target, err := requesttarget.Parse(u.RequestURI())
		if err != nil {
			continue
		}
		r := probeOf(checks[name].Host().String())
		r.Path, r.Query, r.RawTarget = target.Path, target.Query, target.Forwarded
		if u.Scheme == "https" {
			r.SNI, r.TLSVersion = r.Host, tls.VersionTLS13
		}
		if route := p.routeOf(&r); route != nil {
			c := p.addCase(r, route)
			c.check, c.public = name, true
		}
	}
}

// judgeCheck is judge for a zone check. As in the trial, an unchanged check that already fails is
// ignored.
func (p *plan) judgeCheck(c *urlCase, now *fetched) (found *harm, judged bool) {
	check := p.change.After.Config.Settings.Checks[c.check]
	problem := func(f *fetched) string {
		statusMatches := f.Status == check.Status || (check.Status == 0 && f.Status/100 == 2)
		if f.hung || !statusMatches {
			return f.String()
		}
		if !bytes.Contains(f.Body, []byte(check.Contains)) {
			return strconv.Itoa(f.Status) + " without the expected text"
		}
		return ""
	}
	failure := problem(now)
	// A rule may admit only the node's own address, and a slow body may have the text further on.
	cutShort := now.Status/100 == 2 && !now.Complete && len(now.Body) < traffic.MaxReplyBody
	failedBefore := p.change.Before.Config.Settings.Checks[c.check] == check && slices.ContainsFunc(c.old, func(f *fetched) bool { return problem(f) != "" })
	switch {
	case failure == "":
		return nil, true
	case now.Local, cutShort, failedBefore:
		return nil, false
	}
	return &harm{harmCheck + c.check, "check " + c.check, "fails with " + failure}, true
}
