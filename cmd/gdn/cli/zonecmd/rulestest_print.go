package zonecmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/ruletest"
)

func (a *Commands) printRuleTest(o *client.RuleTestResult) error {
	if o.Proxy != "" {
		a.Printf("client %s, forwarded by trusted proxy %s\n", o.Client, o.Proxy)
	}
	var phase zone.Phase
	for _, rule := range o.Rules {
		if rule.Phase != phase {
			phase = rule.Phase
			a.Printf("%s\n", string(phase))
		}
		a.Printf("  %d  %s  %s", rule.Rule, string(rule.Action), rule.State)
		if rule.Does != "" {
			a.Printf(": %s", rule.Does)
		}
		a.Printf("\n")
		for _, why := range rule.Why {
			a.Printf("       %s\n", why)
		}
	}
	if o.Truncated {
		a.Printf("some explanations were omitted because they are too long\n")
	}
	if o.Unproxied {
		a.Notef("warning: %s is not proxied: it has no proxied record and no load balancer\n", o.Host)
	}
	for _, effect := range o.Site {
		a.Printf("%s\n", effect)
	}
	for _, pool := range o.AuthPools {
		a.Printf("continues only if pool %s admits the request\n", pool)
	}
	switch {
	case o.Location != "":
		a.Printf("answered %d to %s\n", o.Status, o.Location)
	case o.Status != 0:
		a.Printf("answered %d\n", o.Status)
	default:
		a.Printf("%s\n", describeCacheOutcome(o.Cache))
		where := "the host's origin"
		switch {
		case o.Function != "":
			where = "function " + o.Function
		case o.Pool != "":
			where = "pool " + o.Pool
		}
		target := o.Path
		if o.Query != "" {
			target += "?" + o.Query
		}
		a.Printf("goes to %s: %s %s, host %s\n", where, o.Method, target, o.Host)
		for _, name := range slices.Sorted(maps.Keys(o.Headers)) {
			a.Printf("  %s: %s\n", name, strings.Join(o.Headers[name], ", "))
		}
	}
	return nil
}

// describeCacheOutcome returns a one-line description of the outcome.
func describeCacheOutcome(c *client.CacheOutcome) string {
	if c.Without != "" {
		return "not cached: " + ruletest.DescribeBypass(c)
	}
	var b strings.Builder
	b.WriteString("cached as " + c.Key)
	switch {
	case c.Function != "":
		b.WriteString(" for function " + c.Function)
	case c.Pool != "":
		b.WriteString(" for pool " + c.Pool)
	}
	condition := ruletest.SharingCondition(c)
	if condition != "" {
		b.WriteString(" " + condition)
	}
	if len(c.Fields) > 0 {
		b.WriteString(", keyed on the rule-modified headers " + cmdutil.Join(c.Fields))
	}
	switch {
	case c.TTL > 0:
		b.WriteString(", fresh for " + c.TTL.String() + " regardless of the lifetime in the response")
	case c.DefaultTTL > 0:
		b.WriteString(", TTL from the response headers, default " + c.DefaultTTL.String())
	case c.Credentials && condition != "":
		b.WriteString(", TTL from the response headers, no default")
	case c.Credentials:
		b.WriteString(", only if the response states a lifetime (the request has cookies or credentials)")
	case c.Heuristic:
		b.WriteString(", fresh for the response's lifetime, or else one estimated from Last-Modified")
	default:
		b.WriteString(", TTL from the response headers")
	}
	for _, part := range []struct {
		d    zone.Duration
		text string
	}{
		{c.MaxTTL, " at most"}, {c.StaleWhileRevalidate, " stale-while-revalidate"}, {c.StaleIfError, " stale-if-error"},
	} {
		if part.d > 0 {
			b.WriteString(", " + part.d.String() + part.text)
		}
	}
	return b.String()
}
