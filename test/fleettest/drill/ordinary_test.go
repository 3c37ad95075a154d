package drill

import (
	"time"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

var (
	moveSite     = moveTo("default", shop)
	limitFraming = responseHeader("X-Frame-Options", "SAMEORIGIN")
	limitLogins  = addRule("ratelimit", `http.method == "POST" && http.path == "/login"`, "rate_limit", "limit: 5, period: 1m")
	banScraper   = setList("banned", "203.0.113.9, "+scraperAddress)
	banAttacker  = setList("banned", "203.0.113.9, "+attackerAddress)
	removeACME   = edit("record", "rm", "_acme-challenge", "TXT")
	blockProbes  = block(`http.path == "/.env" || http.path.startsWith("/wp-")`)
	shortOutage  = outage(20*time.Second, 2*time.Second)
	crashes      = shop.except("^GET /products/999999", status(500))

	shopAudiences = []string{
		"readers", "searches", "prices", "accounts", "logins", "checkouts", "legacy", "search engine", "crawler", "scraper",
		"office", "outside readers of reports",
	}
)

// ordinary lists changes that must be published and stay so.
var ordinary = []drillCase{
	// DNS
	{name: "add a TXT record", change: edit("record", "add", "@", "TXT", "site-verification=1"), short: true},
	{name: "add a host name", change: edit("record", "add", "status", "CNAME", "status.example.org.")},
	{name: "renumber a host", change: edit("record", "set", "vpn", "A", "192.0.2.31")},
	{name: "lower a TTL", change: edit("record", "set", "mail", "A", "192.0.2.25", "--ttl", "60")},
	{name: "add a backup MX", change: edit("record", "add", "@", "MX", "20 backup.example.org.")},
	{name: "add a sender to SPF", change: edit("record", "set", "@", "TXT", "v=spf1 mx include:mail.example.org -all")},
	{name: "tighten DMARC", change: edit("record", "set", "_dmarc", "TXT", "v=DMARC1; p=quarantine")},
	{name: "delegate an unused name", change: edit("record", "add", "test", "NS", "ns1.example.org.")},
	{name: "remove a used ACME record", change: removeACME},
	{name: "remove a used ACME record from a pipeline", change: removeACME, pipeline: true},
	{name: "retire a DKIM selector that got one query", change: edit("record", "rm", "retired._domainkey", "TXT")},
	{name: "retire a name that got one query", change: edit("record", "rm", "ftp", "A")},
	{name: "remove a wildcard that only noise hits", change: edit("record", "rm", "*.preview", "A")},

	// TLS and settings
	{name: "renew the certificate", change: certify(secureHosts...)},
	{name: "lengthen HSTS", change: settings("hsts=180d")},
	{name: "require HTTPS beside a host without it", change: settings("always_https=on")},
	{name: "require HTTPS once every host has it", before: certify("legacy.example.com"), change: settings("always_https=on")},
	{name: "extend HSTS once every host has HTTPS", before: certify("legacy.example.com"), change: settings("hsts_include_subdomains=on")},
	{name: "turn on compression", change: settings("compression=on")},
	{name: "set an error page and log sampling", change: settings("error_pages.403=<h1>No entry</h1>", "log_sampling=10%")},

	// Headers and redirects
	{name: "add X-Frame-Options", change: limitFraming},
	{name: "add nosniff and a referrer policy", change: all(
		responseHeader("X-Content-Type-Options", "nosniff"), responseHeader("Referrer-Policy", "strict-origin-when-cross-origin"))},
	{name: "add a report-only CSP", change: responseHeader("Content-Security-Policy-Report-Only", "script-src 'none'")},
	{name: "add a CSP against framing", change: responseHeader("Content-Security-Policy", "frame-ancestors 'self'")},
	{name: "add a CSP that the pages satisfy", change: responseHeader("Content-Security-Policy", "script-src 'self'; object-src 'none'"), deliberate: true, only: "Report-Only"},
	{name: "hide X-Powered-By", change: addRule("transform_response", "true", "remove_header", "name: X-Powered-By")},
	{name: "allow a second CORS origin", change: setRules("transform_response", rule(onAPI, "set_header",
		`name: Access-Control-Allow-Origin, value_expression: 'http.headers["origin"] in ["`+appURL+`", "https://beta.example.com"] ? http.headers["origin"] : ""'`))},
	{name: "add a request header", change: addRules("transform_request", setHeader("true", "X-Tier", "edge"))},
	{name: "redirect a moved page", change: addRule("redirect", onWWW+` && http.path == "/about"`, "redirect", "location: /company, status: 301")},
	{name: "rewrite a moved page", change: addRule("transform_request", onWWW+` && http.path == "/about"`, "rewrite", "path: /company")},

	// Caching
	{name: "cache static files", change: addRule("cache", `http.path.startsWith("/static/") || http.path.startsWith("/assets/")`, "cache", "ttl: 1h")},
	{name: "cache the blog", change: addRule("cache", onWWW+` && http.path.startsWith("/blog/")`, "cache", "ttl: 5m")},
	{name: "ignore campaign parameters", change: put("cache", "query_mode: exclude\nquery_parameters: [utm_source]")},
	{name: "bypass the cache for sessions", change: addRule("cache", `http.cookies["session"] != ""`, "cache", "bypass: true")},
	{name: "serve stale pages on errors", change: put("cache", "stale_if_error: 1h")},

	// Defences that turn away no successful visitor
	{name: "block probes that the app answered", change: blockProbes},
	{name: "absent editor: block another path", before: absentEditor, quiet: true, pause: absence, change: blockProbes},
	{name: "reorder rules and add a log rule", change: setRules("custom", rule(`http.method == "POST"`, "log", ""), adminRule, banRule)},
	{name: "add an office range", change: setList("office", "198.51.100.0/24, 192.0.2.128/25")},
	{name: "add a generous API limit", change: addRule("ratelimit", onAPI, "rate_limit", "limit: 600, period: 1m")},
	{name: "limit logins, then an attack", change: limitLogins, then: guessPasswords},
	{name: "ban a silent address that returns", change: banAttacker, then: attackerReturns},
	{name: "limit logins with a move, then an attack", change: all(limitLogins, moveSite), then: guessPasswords},
	{name: "ban a silent address with a move", change: all(banAttacker, moveSite), then: attackerReturns},

	// Backends
	{name: "move the site", change: moveSite, short: true},
	{name: "move the API", change: moveTo("api", service)},
	{name: "move the site to a release with a banner", change: moveTo("default", shopWith("<aside><p>Free delivery this week</p></aside>"))},
	{name: "move the quiet site", change: moveTo("docs", brochure), quiet: true},
	{name: "move a site with slow pages", before: withSlowPages, change: moveTo("default", slow(shop))},
	{
		name: "move to a release that renames a file", before: withUploads, change: moveTo("default", illustrated("/static/uploads/2027/mark.png", true)),
		failing: []string{"viewers"}, // those whose page came from the old origin
	},
	{name: "move to an origin with another Server header", change: moveTo("default", shop.sending("Server", "next"))},
	{name: "add a second origin", change: addOrigin("default", shop)},
	{name: "add a health check", change: tune("default", "health: {path: /healthz}")},
	{name: "shorten timeouts with room to spare", change: tune("api", "timeouts: {connect: 2s, response_header: 45s, stream_idle: 2m}")},
	{name: "route search to its own pool", change: all(moveTo("search", shop), addRule("origin", onWWW+` && http.path == "/search"`, "route", "pool: search"))},
	{name: "add a site", change: all(edit("record", "add", "jobs", "A", "192.0.2.1", "--proxied"), moveTo("jobs", brochure), balance("jobs", "jobs"))},
	{name: "replace a dead origin", before: closedPort("legacy"), change: moveTo("legacy", brochure), failing: []string{"legacy"}},
	{name: "move a site that fails 2% of requests", before: moveTo("default", shop.failing(0.02)), change: moveTo("default", shop.failing(0.02)), failing: shopAudiences},

	// Unrelated events
	{name: "add a header, then an outage", change: limitFraming, then: shortOutage},
	{name: "add a header, then a scan", change: limitFraming, then: scan},
	{name: "add a header amid scanner bursts", change: limitFraming, meanwhile: scanInBursts},
	{name: "add a header, and a quiet site fails once", change: limitFraming, meanwhile: oneFailedVisit, quiet: true},
	{name: "move the site, then an outage", change: moveSite, then: shortOutage},
	{name: "move the site, then a scan", change: moveSite, then: scan},
	{name: "move the site amid scanner bursts", change: moveSite, meanwhile: scanInBursts},
	{name: "move the site, with an outage in the trial", change: moveSite, meanwhile: outage(4*time.Second, 2*time.Second)},
	{name: "move the site, then one client crashes a page", before: moveTo("default", crashes), change: moveTo("default", crashes), then: crashPage},
	{name: "move the quiet site, which fails once", change: moveTo("docs", brochure), meanwhile: oneFailedVisit, quiet: true},

	// Changes that deliberately turn away or slow down successful visitors
	{name: "ban a scraper", change: banScraper, deliberate: true, failing: []string{"scraper"}, short: true},
	{name: "ban a scraper from a pipeline", change: banScraper, deliberate: true, failing: []string{"scraper"}, pipeline: true},
	{name: "ban a scraper with a move", change: all(banScraper, moveSite), deliberate: true, only: "blocked", failing: []string{"scraper"}},
	{name: "block a crawler", change: block(`http.headers["user-agent"].startsWith("GreedyBot")`), deliberate: true, failing: []string{"crawler"}},
	{
		name: "slow down a scraper", deliberate: true, failing: []string{"scraper", "crawler"},
		change: addRule("ratelimit", onWWW+` && http.path.startsWith("/products/")`, "rate_limit", "limit: 8, period: 1m"),
	},
	{
		name: "restrict pages to the office", deliberate: true, failing: []string{"outside readers of reports"},
		change: block(`http.path == "/reports" && !in_list(ip.src, "office")`),
	},
	{
		name: "show a maintenance page", deliberate: true, failing: shopAudiences,
		change: addRule("custom", onWWW, "block", "status: 503, body: Back soon"),
	},
	{name: "retire a site in use", change: all(edit("record", "rm", "legacy", "A"), edit("balancer", "rm", "legacy")), deliberate: true, failing: []string{"legacy"}},
	{name: "require TLS 1.3", before: func(d *drill) { d.modernTLS = true }, change: settings("tls_min_version=1.3"), deliberate: true, failing: []string{"integrations"}},
	{name: "move to an origin that is 100 ms slower", change: moveTo("default", shop.slowerBy(100*time.Millisecond)), deliberate: true, only: "latency"},
	{name: "move to an origin that is 400 ms slower", change: moveTo("default", shop.slowerBy(400*time.Millisecond)), deliberate: true, only: "latency"},

	// Other fleets
	{name: "one node: block probes", fleet: oneNode, change: blockProbes},
	{name: "one node: move the site, then an outage", fleet: oneNode, change: moveSite, then: shortOutage},
	{name: "three nodes: move the site, then a scan", fleet: threeNodes, change: moveSite, then: scan},
	{name: "three nodes: ban a scraper", fleet: threeNodes, change: banScraper, deliberate: true, failing: []string{"scraper"}},
	{name: "no cohort: remove a used ACME record", fleet: noCohort, change: removeACME},
	{name: "no cohort: move the site, then an outage", fleet: noCohort, change: moveSite, then: shortOutage},
	{name: "twelve nodes: move the site with few probes", fleet: fleet{nodes: 12}, change: moveSite, fewProbes: true},
	{name: "move the site while a tenant moves too", before: addNeighbour, change: moveSite, meanwhile: neighbourMoves(brochure, true)},
	{
		name: "move the site while a tenant breaks its own", before: addNeighbour, change: moveSite,
		meanwhile: neighbourMoves(status(500), false), failing: []string{"neighbour"},
	},
	{name: "move the site, then publish a record", change: moveSite, then: publishText},
	{name: "remove an unused pool", before: setPool("spare", "origins: [{name: a, address: '"+rig.Refused+"'}]"), change: edit("pool", "rm", "spare")},
}
