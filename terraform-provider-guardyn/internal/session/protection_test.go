package session

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestBackendsAreNotPublishedWithoutAProtection(t *testing.T) {
	edit := func(name, value string, protects, exposes bool) Edit {
		e := creation(name, value)
		e.Protects, e.Exposes = protects, exposes
		return e
	}
	site, record := edit("site", "v", false, true), creation("record", "v")
	badRules := edit("rules", invalid, true, false)
	badSignIn, unblock := edit("wiki", invalid, false, true), removal("taken")
	badSignIn.SignsIn, unblock.Lifts = true, true
	const soon, late = time.Millisecond, 3 * time.Second
	for name, c := range map[string]struct {
		starts []start
		failed []string
	}{
		"in one batch":     {[]start{{0, site}, {0, record}, {soon, badRules}}, []string{"new rules", "new site"}},
		"in a later batch": {[]start{{0, badRules}, {late, site}, {late, record}}, []string{"new rules", "new site"}},
		"a load balancer":  {[]start{{0, edit("lb", "v", true, true)}, {soon, badRules}}, []string{"new lb", "new rules"}},
		"rules in the way": {[]start{{0, site}, {soon, edit("taken", "v", true, false)}}, []string{"new site", "new taken"}},
		"rules handed over": {
			[]start{{0, edit("taken", "v", true, false)}, {late, removal("taken")}, {2 * late, site}}, nil,
		},
		"a refused sign-in": {[]start{{0, unblock}, {soon, badSignIn}}, []string{"new wiki", "old taken"}},
		"a refused record":  {[]start{{0, creation("bad", invalid)}, {soon, edit("rules", "v", true, false)}, {soon, site}}, []string{"new bad"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &names{values: map[string]string{"taken": "old"}}
				if failed := n.apply(t, c.starts...); !slices.Equal(failed, c.failed) {
					t.Errorf("%q failed, want %q", failed, c.failed)
				}
			})
		})
	}
}

// On a busy machine, Terraform can be slow to apply the rules that it has just planned again.
func TestSiteWaitsForRulesThatTerraformHasStarted(t *testing.T) {
	for name, c := range map[string]struct {
		rules     string // empty if Terraform never applies them
		replaces  bool   // another resource gives up the same name
		published bool
	}{
		"they are refused":    {invalid, false, false},
		"they are published":  {"v", false, true},
		"they never come":     {"", false, true},
		"they replace others": {invalid, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &names{values: map[string]string{}}
				z := controlPlane(n.respond).zone(t)
				site, rules := creation("site", "v"), creation("rules", c.rules)
				site.Exposes, rules.Protects = true, true
				if _, err := z.Preview(t.Context(), rules); err != nil {
					t.Fatal(err)
				}

				var late sync.WaitGroup
				defer late.Wait()
				if c.replaces {
					old := removal("rules")
					old.Title = rules.Title
					late.Go(func() { _, _ = z.Publish(t.Context(), old) })
				}
				if c.rules != "" {
					late.Go(func() {
						time.Sleep(3 * time.Second)
						_, _ = z.Publish(t.Context(), rules)
					})
				}
				if _, err := z.Publish(t.Context(), site); (err == nil) != c.published {
					t.Errorf("the site gives %v", err)
				}
				if c.rules == "v" && n.values["rules"] != "v" {
					t.Error("the site was published before its rules")
				}
			})
		})
	}
}
