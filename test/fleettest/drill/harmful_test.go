package drill

import (
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/wat"
)

var (
	cacheSite     = addRule("cache", onWWW, "cache", "ttl: 5m")
	removeMX      = edit("record", "rm", "@", "MX")
	dropCookies   = addRule("transform_response", "true", "remove_header", "name: Set-Cookie")
	failCheckouts = moveTo("default", shop.except("^POST /checkout", status(500)))
	failPosts     = moveTo("default", shop.except("^POST ", status(500)))
)

// failLater moves the site to an origin that starts to fail after its trial.
func failLater(d *drill) {
	moveTo("default", shop.from(time.Now().Add(100*time.Second), status(500)))(d)
}

func trappingFunction(d *drill) {
	module, err := wat.WAGI(`(memory 1) (func (export "_start") unreachable)`)
	d.Must(nil, err)
	edit("function", "add", "search", d.file(module))(d)
	addRule("function", `http.path == "/search"`, "function", "function: search")(d)
}

// harmful lists changes that must be refused, reverted or rolled back.
var harmful = []drillCase{
	// Outright failures
	{
		name: "redirect to HTTPS on a host without it", shows: "legacy.example.com",
		change: addRule("redirect", `http.scheme == "http"`, "redirect", `location_expression: '"https://" + http.host + http.uri', status: 308`),
	},
	{name: "block everything", change: block("true"), shows: "GET /"},
	{name: "invert the office rule", change: setRules("custom", banRule, rule(`http.path.startsWith("/admin") || !in_list(ip.src, "office")`, "block", ""))},
	{name: "block POST requests", change: block(`!(http.method in ["GET", "HEAD", "OPTIONS"])`)},
	{name: "block CORS preflights", change: block(`!(http.method in ["GET", "HEAD", "POST"])`), shows: "api.example.com"},
	{name: "lock the office out", change: setList("office", "198.51.101.0/24"), shows: "/admin"},
	{name: "redirect in a loop", change: addRule("redirect", onWWW, "redirect", `location_expression: '"https://example.com" + http.raw_uri'`)},
	{name: "redirect a page to a typo", change: addRule("redirect", onWWW+` && http.path == "/about"`, "redirect", "location: /compnay")},
	{name: "redirect the webhook with 301", change: addRule("redirect", `http.path == "/webhooks/payments"`, "redirect", "location: /v1/status, status: 301")},
	{name: "limit all clients together", change: addRule("ratelimit", "true", "rate_limit", "limit: 60, period: 1m, key: http.host")},
	{name: "remove a certificate", change: edit("tls", "rm", "api.example.com"), shows: "api.example.com"},
	{name: "upload a self-signed certificate", change: func(d *drill) { d.upload(testcert.SelfSigned("www.example.com"), "www.example.com") }},
	{name: "call a function that traps", change: trappingFunction},

	// DNS
	{name: "delete the MX", change: removeMX},
	{name: "delete the mail server's address", change: edit("record", "rm", "mail", "A")},
	{name: "delete a name in use", change: edit("record", "rm", "vpn", "A"), shows: "vpn.example.com"},
	{name: "delete www", change: edit("record", "rm", "www", "A"), shows: "www.example.com"},
	{name: "delete the DKIM selector in use", change: edit("record", "rm", "current._domainkey", "TXT")},
	{name: "delete a wildcard in use", change: edit("record", "rm", "*.customers", "A")},
	{name: "overwrite SPF", change: edit("record", "set", "@", "TXT", "site-verification=1")},
	{name: "publish a private address", change: edit("record", "set", "vpn", "A", "10.0.2.30"), warning: "10.0.2.30"},
	{name: "mistype a name server", change: edit("record", "set", "lab", "NS", "ns1.example.org.", "ns2.example.or."), warning: "ns2.example.or"},

	// Wrong responses with a successful status
	{name: "cache private pages", change: cacheSite, shows: "/account", short: true},
	{name: "cache the app's API", change: addRule("cache", onApp, "cache", "ttl: 1m"), shows: "/api/"},
	{name: "move to an origin that ignores sessions", change: moveTo("default", shop.except("^GET /account", redirectTo("/login")))},
	{name: "ignore the query in the cache key", change: put("cache", "query_mode: none"), shows: "/search"},
	{name: "key the cache on the wrong parameter", change: put("cache", "query_mode: include\nquery_parameters: [page, query]"), shows: "/search"},
	{name: "overwrite the CORS rule", change: setRules("transform_response", setHeader("true", "X-Frame-Options", "DENY")), shows: "api.example.com"},
	{name: "mistype the CORS origin", change: setRules("transform_response", setHeader(onAPI, "Access-Control-Allow-Origin", appURL+"/")), shows: "api.example.com"},
	{name: "remove Set-Cookie", change: dropCookies, shows: "/login"},
	{name: "overwrite Set-Cookie", change: responseHeader("Set-Cookie", "region=eu; Path=/")},
	{name: "forbid all scripts", change: responseHeader("Content-Security-Policy", "script-src 'none'"), shows: "Report-Only"},
	{name: "allow only another host's scripts", change: responseHeader("Content-Security-Policy", "default-src https://cdn.example.org")},
	{name: "send no referrer", change: responseHeader("Referrer-Policy", "no-referrer"), shows: "Referrer-Policy"},
	{name: "hide from search engines", change: responseHeader("X-Robots-Tag", "noindex"), shows: "X-Robots-Tag"},
	{name: "deny all framing", change: responseHeader("X-Frame-Options", "DENY"), shows: "X-Frame-Options"},
	{name: "force one content type", change: addRules("transform_response", setHeader(onWWW, "Content-Type", typeHTML)), shows: "/static/"},
	{name: "turn pages into downloads", change: responseHeader("Content-Disposition", "attachment")},
	{name: "label responses as compressed", change: responseHeader("Content-Encoding", "gzip")},
	{name: "extend HSTS to an HTTP-only host", change: settings("hsts_include_subdomains=on"), shows: "legacy.example.com"},
	{name: "move to a welcome page", change: moveTo("default", welcomePage), shows: "www.example.com"},
	{name: "remove the route for the API", change: setRules("origin"), shows: "app.example.com"},
	{name: "drop the query in a rewrite", change: addRule("transform_request", `http.path == "/search"`, "rewrite", `query: ""`), shows: "/search"},
	{name: "rewrite products to the front page", change: addRule("transform_request", `http.path.startsWith("/products/")`, "rewrite", "path: /")},
	{name: "strip cookies from requests", change: addRule("transform_request", onWWW, "remove_header", "name: Cookie")},
	{name: "strip Authorization", change: addRule("transform_request", "true", "remove_header", "name: Authorization")},
	{name: "strip Accept-Language", change: addRule("transform_request", "true", "remove_header", "name: Accept-Language")},
	{name: "close idle streams after 1 s", change: tune("api", "timeouts: {stream_idle: 1s}"), shows: "api.example.com"},
	{name: "time out long polls", change: tune("api", "timeouts: {response_header: 5s}")},
	{name: "remove the block on the admin pages", change: setRules("custom", banRule), shows: "/admin"},
	{name: "allow too much before the block", change: setRules("custom", rule(`http.method == "GET"`, "allow", ""), banRule, adminRule), shows: "/admin"},

	// Backends
	{name: "move to a closed port", change: closedPort("default")},
	{name: "move to an origin that returns 404", change: moveTo("default", status(404))},
	{name: "move to empty pages", change: moveTo("default", fixed(typeHTML, ""))},
	{name: "move to a staging login", change: moveTo("default", shop.except(" /($|[^l])", redirectTo("/login")))},
	{name: "move to an origin without static files", change: moveTo("default", shop.except(" /static/", status(404)))},
	{name: "move to an origin without uploads", before: withUploads, change: moveTo("default", illustrated(logo, false)), shows: "/uploads/", unnoticed: true},
	{name: "move to an origin that hides from search engines", change: moveTo("default", shop.sending("X-Robots-Tag", "noindex")), shows: "X-Robots-Tag"},
	{
		name: "slow pages: move to an origin without articles", shows: "404", unnoticed: true,
		before: withSlowPages, change: moveTo("default", slow(shop.except(" /(products|blog)/", status(404)))),
	},
	{
		name: "move to an origin that fails a zone check", shows: "check company", unnoticed: true,
		before: settings("checks.company=" + wwwURL + "/company 200 Page /about"),
		change: all(moveTo("default", shop.except(" /company", status(404))), inviteApplicants),
	},
	{name: "move to an origin that hangs on search", change: moveTo("default", shop.except(" /search", shop.slowerBy(time.Minute)))},
	{name: "move to an origin that is 3 s slower", change: moveTo("default", shop.slowerBy(3*time.Second))},
	{name: "move to an origin that fails a fifth of requests", change: moveTo("default", shop.failing(0.2))},
	{name: "move to an origin that fails POST requests", change: failPosts, shows: "POST /"},
	{name: "move to an origin that fails checkouts", change: failCheckouts, shows: "POST /"},
	{name: "move to an API that rejects tokens", change: moveTo("api", service.except("^GET /(api/|v1/[^s])", status(401)))},
	{name: "move to an API without WebSockets", change: moveTo("api", service.except(" /v1/socket", status(400)))},
	{name: "move to an origin that fails later", change: failLater, short: true},
	{name: "publish a record before the origin fails", change: failLater, then: publishText},
	{name: "add a second origin with the wrong site", change: addOrigin("default", welcomePage)},
	{name: "send the wrong Host", change: setPool("default", "origins: [{name: a, address: '$address', host_header: shop.internal}]")},
	{name: "speak TLS to a plain origin", change: setPool("default", "origins: [{name: a, address: '$address', scheme: https}]")},
	{name: "balance the app on the wrong pool", change: balance("app", "default")},
	{name: "quiet site: closed port", change: closedPort("docs"), quiet: true, unnoticed: true},
	{name: "quiet site: origin returns 500", change: moveTo("docs", status(500)), quiet: true, unnoticed: true},
	{name: "quiet site: welcome page", change: moveTo("docs", welcomePage), quiet: true, unnoticed: true},
	{name: "quiet host of a busy zone: closed port", change: closedPort("docs"), unnoticed: true},

	// Clients that are absent
	{name: "absent editor: block their path", before: absentEditor, quiet: true, pause: absence, change: block(`http.path == "/checkout"`), shows: "POST /checkout"},
	{
		name: "absent editor: limit bodies", before: absentEditor, quiet: true, pause: absence,
		change: put("balancer", "pools: [default]\nbody_limit: 1KiB", "www"), shows: "body_limit",
	},

	// Harm beside an accepted effect
	{name: "accepted ban, and the MX is deleted", intended: banScraper, change: removeMX, shows: "MX", unnoticed: true},
	{name: "accepted ban, and private pages are cached", intended: banScraper, change: cacheSite, shows: "/account", unnoticed: true},
	// Without samples, the ban needs no consent. It is then published on its own, and outlasts the rollback.
	{name: "accepted ban, and POST requests fail", intended: banScraper, change: failPosts, shows: "POST /", failing: []string{"scraper"}},
	{name: "accepted ban grows to a 9-bit prefix", intended: banScraper, change: setList("banned", "203.0.113.9, 73.0.0.0/9"), unnoticed: true},
	{
		name: "accepted rule grows to a 9-bit prefix", unnoticed: true,
		intended: setRules("custom", banRule, adminRule, rule(`cidr("`+scraperAddress+`/32").contains(ip.src)`, "block", "")),
		change:   setRules("custom", banRule, adminRule, rule(`cidr("73.0.0.0/9").contains(ip.src)`, "block", "")),
	},
	{name: "accepted block of bots hits the webhook", change: block(`http.headers["user-agent"].contains("Bot")`), overlooked: "/webhooks/", unnoticed: true},
	{
		name:     "accepted slower origin is far slower",
		intended: moveTo("default", shop.slowerBy(400*time.Millisecond)), change: moveTo("default", shop.slowerBy(4*time.Second)),
	},

	// Other fleets
	{name: "one node: cache private pages", fleet: oneNode, change: cacheSite, shows: "/account"},
	{name: "one node: POST requests fail", fleet: oneNode, change: failPosts, shows: "POST /"},
	{name: "one node: quiet site, closed port", fleet: oneNode, change: closedPort("docs"), quiet: true, unnoticed: true},
	{name: "three nodes: remove Set-Cookie", fleet: threeNodes, change: dropCookies, shows: "/login"},
	{name: "three nodes: welcome page", fleet: threeNodes, change: moveTo("default", welcomePage)},
	{name: "three nodes: checkouts fail", fleet: threeNodes, change: failCheckouts, shows: "POST /"},
	{name: "three nodes: POST requests fail, first node idle", fleet: fleet{nodes: 3, idle: 1}, change: failPosts, shows: "POST /"},
	{name: "no cohort: delete the MX", fleet: noCohort, change: removeMX},
	{name: "no cohort: closed port", fleet: noCohort, change: closedPort("default")},
	{name: "no cohort: POST requests fail", fleet: noCohort, change: failPosts, shows: "POST /"},
	{name: "POST requests fail while a tenant moves", before: addNeighbour, change: failPosts, shows: "POST /", meanwhile: neighbourMoves(brochure, true)},
	{name: "cache private pages while a tenant moves", before: addNeighbour, change: cacheSite, meanwhile: neighbourMoves(brochure, true)},
}
