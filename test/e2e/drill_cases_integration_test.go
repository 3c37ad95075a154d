//go:build integration

package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	inStages    = "--stages 1,100% --confirm-window 30s"
	isCart      = `http.path == "/api/cart"`
	blockAll    = `{expression: "true", action: block}`
	blockAPI    = `{expression: 'http.path.startsWith("/api")', action: block}`
	badRewrite  = `{expression: 'http.path.startsWith("/shop")', action: rewrite, parameters: {path: /broken}}`
	allowShop   = `{expression: 'http.path.startsWith("/shop")', action: allow, enabled: %t}`
	patternRule = `{expression: 'http.query.matches(".*.*=.*;%d")', action: log}`
)

func withRules(phase string, rules ...string) func(*drill) {
	return func(d *drill) { d.setRules("example.com", phase, rules...) }
}

func withOrigin(b behaviour) func(*drill) {
	return func(d *drill) { d.setOrigin("example.com", d.newOrigin(b)) }
}

func withCommand(args ...string) func(*drill) { return func(d *drill) { d.gdn(args...) } }

func withRate(perNode float64) func(*drill) {
	return func(d *drill) { d.rates = [3]float64{perNode, perNode, perNode} }
}

func inOrder(steps ...func(*drill)) func(*drill) {
	return func(d *drill) {
		for _, step := range steps {
			step(d)
		}
	}
}

func withRedirect(expression, to string) func(*drill) {
	return withRules("redirect", fmt.Sprintf("{expression: '%s', action: redirect, parameters: {location: %q}}", expression, to))
}

func delegateDB(d *drill) { d.gdn("record", "add", "example.com", "db", "NS", "ns.example.org.") }

func deadOrigin(d *drill)  { d.setOrigin("example.com", freeAddr(d.t)) }
func addTXT(d *drill)      { d.gdn("record", "add", "example.com", "note", "TXT", "hello") }
func onlyShop(d *drill)    { d.paths = []string{"/shop"} }
func longQueries(d *drill) { d.paths = []string{"/shop?" + strings.Repeat("a", 2000)} }
func startOutage(d *drill) { d.outage.Store(true) }

func harmfulDrills() []drillCase {
	noReplay := withCommand("settings", "set", "example.com", "no_replay=on")
	return []drillCase{
		{name: "origin is a closed port, in stages", stoppedBy: "trial", short: true, flags: inStages, change: deadOrigin},
		{name: "origin fails under api, little traffic", stoppedBy: "trial", before: withRate(5), change: withOrigin(statusUnder("/api", 500))},
		{name: "origin of a small zone fails", stoppedBy: "trial", before: func(d *drill) { d.otherRate = 0.5 }, change: func(d *drill) {
			d.setOrigin("example.net", d.newOrigin(func(r *http.Request) int {
				if r.URL.Path == "/" {
					return 0
				}
				return 500
			}))
		}},
		{name: "rule blocks everything", stoppedBy: "replay", short: true, change: withRules("custom", blockAll)},
		{name: "redirect to a known missing page", stoppedBy: "replay", change: withRedirect(isCart, "/wp-login.php")},
		{name: "address in use delegated", stoppedBy: "replay", change: delegateDB},
		{name: "certificate from an unknown CA", stoppedBy: "trial", change: func(d *drill) { d.roots = nil; d.issueCertificate() }},
		{name: "rule blocks api, no_replay", stoppedBy: "trial", before: noReplay, change: withRules("custom", blockAPI)},
		{name: "address deleted, no_replay", stoppedBy: "trial", before: noReplay, change: withCommand("record", "rm", "example.com", "db", "A")},
		{name: "rule blocks a zone without visitors", stoppedBy: "replay", change: func(d *drill) { d.setRules("example.net", "custom", blockAll) }},
		{
			name: "accepted block hides a failing origin", stoppedBy: "trial", flags: "--accept-impact",
			change: inOrder(withRules("custom", blockAPI), withOrigin(statusUnder("/shop", 500))),
		},
		{
			name: "origin returns empty pages, with a check", stoppedBy: "trial", change: withOrigin(statusUnder("/", 200)),
			before: withCommand("settings", "set", "example.com", "checks.shop=https://www.example.com/shop 200 Welcome"),
		},
	}
}

// outageDrills returns changes of the kinds that have caused public outages.
func outageDrills() []drillCase {
	var patterns []string
	for i := range 400 {
		patterns = append(patterns, fmt.Sprintf(patternRule, i))
	}
	setList := func(items string) func(*drill) {
		return func(d *drill) {
			d.gdn("list", "set", "example.com", "bots", d.file("list.yaml", "kind: ip\nitems: ["+items+"]\n"))
		}
	}
	blockBots := inOrder(setList("192.0.2.0/24"), withRules("custom", `{expression: 'in_list(ip.src, "bots")', action: block}`))
	rewrite := withRules("transform_request", badRewrite)
	return []drillCase{
		{name: "400 expensive patterns", stoppedBy: "replay", alone: true, before: longQueries, change: withRules("custom", patterns...)},
		{name: "block list grows too large", stoppedBy: "build", before: blockBots, change: func(d *drill) {
			var items []string
			for i := range 200_001 {
				items = append(items, fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255))
			}
			setList(strings.Join(items, ", "))(d)
		}},
		{
			name: "allow rule disabled", stoppedBy: "replay", change: withRules("custom", fmt.Sprintf(allowShop, false), blockAll),
			before: inOrder(onlyShop, withRules("custom", fmt.Sprintf(allowShop, true), blockAll)),
		},
		{name: "bad rewrite, in stages", stoppedBy: "trial", flags: inStages, before: inOrder(onlyShop, withRate(40)), change: rewrite},
		{name: "bad rewrite, little traffic", stoppedBy: "trial", before: inOrder(onlyShop, withRate(5)), change: rewrite},
		{
			name: "bad rewrite in a small zone", stoppedBy: "trial", before: inOrder(onlyShop, func(d *drill) { d.otherRate = 0.5 }),
			change: func(d *drill) { d.setRules("example.net", "transform_request", badRewrite) },
		},
		{
			// The wide margin tolerates the latency that other tests cause on a shared machine.
			name: "new origin fails after confirmation", stoppedBy: "bake", short: true, flags: "--bake 5m --margin 50%",
			change: func(d *drill) { d.setOrigin("example.com", d.newOrigin(d.inOutage)) },
			after: func(d *drill) {
				d.gdn("record", "add", "example.net", "later", "TXT", "unrelated")
				d.gdn("apply", "--direct", "--zone", "example.net")
				d.outage.Store(true)
				d.outcome()
				if plan := d.gdn("plan"); !strings.Contains(plan, "example.com") || strings.Contains(plan, "example.net") {
					d.t.Errorf("want only example.com to be rolled back:\n%s", plan)
				}
			},
		},
	}
}

// flaky returns a behaviour that fails 2% of requests.
func flaky() behaviour {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	return func(*http.Request) int {
		mu.Lock()
		defer mu.Unlock()
		if random.IntN(50) == 0 {
			return 500
		}
		return 0
	}
}

func harmlessDrills() []drillCase {
	addHeader := withRules("transform_request", `{expression: "true", action: set_header, parameters: {name: X-Tier, value: edge}}`)
	return []drillCase{
		{name: "origin moved", flags: "--bake 5s --on-inconclusive revert", change: withOrigin(usual)},
		{name: "one expensive pattern", before: longQueries, change: withRules("custom", fmt.Sprintf(patternRule, 0))},
		{name: "site moved to an outside host", flags: "--accept-impact", change: withRedirect("true", "http://example.org/")},
		{name: "intended delegation", flags: "--accept-impact", change: delegateDB},
		{name: "intended block", flags: "--accept-impact", change: withRules("custom", blockAPI)},
		{name: "intended removal", flags: "--accept-impact", change: withCommand("record", "rm", "example.com", "www", "A")},
		{name: "other zone is down", before: func(d *drill) { d.setOrigin("example.net", freeAddr(d.t)) }, change: addTXT},
		{
			name: "other zone begins to fail", short: true, change: inOrder(addTXT, startOutage),
			before: func(d *drill) { d.otherRate = 5; d.setOrigin("example.net", d.newOrigin(d.inOutage)) },
		},
		{
			name: "other zone fails its health check", change: addTXT, during: startOutage,
			before: func(d *drill) {
				d.setOrigin("example.net", d.newOrigin(d.inOutage), "health: {path: /, interval: 1s, timeout: 1s}")
			},
		},
		{
			name: "origin fails on all nodes, in stages", flags: inStages, change: addHeader, during: startOutage,
			before: func(d *drill) { withOrigin(d.inOutage)(d) },
		},
		{name: "TXT record added, flaky origin", before: inOrder(withRate(20), withOrigin(flaky())), change: addTXT},
		{name: "header added, flaky origin", before: inOrder(withRate(20), withOrigin(flaky())), change: addHeader},
		{name: "new zone with a slow front page", change: func(d *drill) { d.addSite("example.org", delayUnder("/", 1200*time.Millisecond)) }},
	}
}
