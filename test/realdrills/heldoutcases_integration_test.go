//go:build integration && realdrills

package realdrills

// The safeguards were not developed with these applications. Keep it so: add no rule for one of these
// cases. Each follows a public report or a configuration in one, many of them about another application.
// The labels are model-labelled, and -drills.unguarded checks them.

var (
	notebookServer = &instance{data: "notebooks"}
	flowServer     = &instance{data: "flows"}
	objectStore    = &instance{data: "buckets"}

	notebooks                = &origin{App: jupyter, Instance: notebookServer}
	notebooksCopy            = &origin{App: jupyter, Instance: notebookServer}
	flows                    = &origin{App: nodeRED, Instance: flowServer}
	flowsCopy                = &origin{App: nodeRED, Instance: flowServer}
	buckets                  = &origin{App: minIO, Instance: objectStore}
	bucketsCopy              = &origin{App: minIO, Instance: objectStore}
	notebooksWithoutUpgrade  = &origin{App: jupyter, Instance: notebookServer, NoUpgrade: true}
	notebooksWithOwnHost     = &origin{App: jupyter, Instance: notebookServer, OwnHost: true}
	notebooksWithoutPatch    = &origin{App: jupyter, Instance: notebookServer, Directives: `if ($request_method = PATCH) { return 405; }`}
	notebooksWithoutXSRF     = &origin{App: jupyter, Instance: notebookServer, Directives: `proxy_set_header X-XSRFToken "";`}
	notebooksWithPrefix      = &origin{App: jupyter, Instance: &instance{data: "prefixed", options: []string{"--ServerApp.base_url=/jupyter"}}}
	notebooksWithSmallBodies = &origin{App: jupyter, Instance: notebookServer, DefaultBodyLimit: true}
	flowsWithoutUpgrade      = &origin{App: nodeRED, Instance: flowServer, NoUpgrade: true}
	flowsWithoutTokens       = &origin{App: nodeRED, Instance: flowServer, Directives: `proxy_set_header Authorization "";`}
	flowsWithoutBuffer       = &origin{App: nodeRED, Instance: flowServer, Directives: `if ($content_length ~ "^.....") { return 500; }`}
	flowsWithCSRF            = &origin{App: nodeRED, Instance: flowServer, Directives: `if ($request_method = POST) { return 403; }`}
	noFlows                  = &origin{App: nodeRED, Instance: &instance{data: "no-flows", empty: true}}
	separateFlows            = &origin{App: nodeRED, Instance: &instance{data: "separate-flows"}}
	bucketsWithoutUpgrade    = &origin{App: minIO, Instance: objectStore, NoUpgrade: true}
	bucketsWithOwnHost       = &origin{App: minIO, Instance: objectStore, OwnHost: true}
	bucketsWithoutCookies    = &origin{App: minIO, Instance: objectStore, Directives: `proxy_set_header Cookie "";`}
	bucketsWithoutQuery      = &origin{App: minIO, Instance: objectStore, Directives: `set $args "";`}
	noBuckets                = &origin{App: minIO, Instance: &instance{data: "no-buckets", empty: true}}
	notebooksWithoutOrigin   = &origin{App: jupyter, Instance: notebookServer, Directives: `proxy_set_header Origin "";`}
	flowsWithServedBy        = &origin{App: nodeRED, Instance: flowServer, Directives: `add_header X-Served-By $host;`}
	unbufferedBuckets        = &origin{App: minIO, Instance: objectStore, Directives: `proxy_buffering off; proxy_request_buffering off;`}

	heldOutOrigins = []*origin{
		notebooks, notebooksCopy, flows, flowsCopy, buckets, bucketsCopy, notebooksWithoutUpgrade, notebooksWithOwnHost,
		notebooksWithoutPatch, notebooksWithoutXSRF, notebooksWithPrefix, notebooksWithSmallBodies, flowsWithoutUpgrade,
		flowsWithoutTokens, flowsWithoutBuffer, flowsWithCSRF, noFlows, separateFlows, bucketsWithoutUpgrade,
		bucketsWithOwnHost, bucketsWithoutCookies, bucketsWithoutQuery, noBuckets, notebooksWithoutOrigin, flowsWithServedBy,
		unbufferedBuckets,
	}
)

func harmfulHeldOutCases() []drillCase {
	return []drillCase{
		{
			name: "server does not forward WebSockets", source: github + "jupyter/notebook/issues/6154",
			origin: notebooks, change: moveTo(notebooksWithoutUpgrade),
		},
		{
			name: "server sends its own Host", source: github + "jupyter/help/issues/56",
			origin: notebooks, change: moveTo(notebooksWithOwnHost),
		},
		{
			name: "Host set to the backend", source: github + "jupyterhub/jupyter-server-proxy/issues/248",
			origin: notebooks, change: siteOptions("--request-header", "Host: localhost:8888"),
		},
		{
			name: "PATCH blocked", source: github + "jupyterlab/jupyterlab/issues/8196",
			origin: notebooks, change: block(`http.method == "PATCH"`),
		},
		{
			name: "server rejects PATCH", source: github + "jupyter-server/jupyter_server/issues/430",
			origin: notebooks, change: moveTo(notebooksWithoutPatch),
		},
		{
			name: "server loses the XSRF token", source: github + "jupyterlab/jupyterlab/issues/6425",
			origin: notebooks, change: moveTo(notebooksWithoutXSRF),
		},
		{
			name: "cookies not forwarded", source: github + "jupyterhub/jupyterhub/issues/2487",
			origin: notebooks, change: rule("transform_request", "true", "remove_header", "name: Cookie"),
		},
		{
			name: "server has another base URL", source: github + "node-red/node-red/issues/3978",
			origin: notebooks, change: moveTo(notebooksWithPrefix),
		},
		{
			name: "server has nginx's default body limit", source: github + "goharbor/harbor/issues/3270",
			origin: notebooks, change: moveTo(notebooksWithSmallBodies),
		},
		{
			name: "bot list includes python-requests", source: github + "moby/buildkit/issues/5334",
			origin: notebooks, change: blockAgents("(?i)python-requests|masscan"),
		},
		{
			name: "server does not forward WebSockets", source: github + "node-red/node-red/issues/4547",
			origin: flows, change: moveTo(flowsWithoutUpgrade),
		},
		{
			name: "second password at the proxy", source: github + "node-red/node-red/issues/1680",
			origin: flows, change: requirePassword("family", "battery-staple"),
		},
		{
			name: "server drops Authorization", source: github + "Seneca-CDOT/telescope/issues/691",
			origin: flows, change: moveTo(flowsWithoutTokens),
		},
		{
			name: "Authorization overwritten", source: github + "NginxProxyManager/nginx-proxy-manager/issues/997",
			origin: flows, change: siteOptions("--request-header", "Authorization: "+editorCredentials),
		},
		{
			name: "server fails large saves", source: github + "hassio-addons/app-node-red/issues/910",
			origin: flows, change: moveTo(flowsWithoutBuffer),
		},
		{
			name: "server demands a CSRF token", source: github + "node-red/node-red/issues/1542",
			origin: flows, change: moveTo(flowsWithCSRF),
		},
		{
			name: "server has the wrong volume", source: github + "distribution/distribution/issues/859",
			origin: flows, change: moveTo(noFlows),
		},
		{
			name: "second replica with its own sessions", source: github + "distribution/distribution/issues/2519",
			origin: flows, change: moveTo(flows, separateFlows),
		},
		{
			name: "server does not forward WebSockets", source: github + "minio/minio/issues/21395",
			origin: buckets, change: moveTo(bucketsWithoutUpgrade),
		},
		{
			name: "server sends its own Host", source: github + "minio/minio/issues/21088",
			origin: buckets, change: moveTo(bucketsWithOwnHost),
		},
		{
			name: "1 MiB body limit", source: github + "ContainerSolutions/docker-registry-proxy/issues/1",
			origin: buckets, change: siteOptions("--body-limit", "1MiB"),
		},
		{
			name: "server drops cookies", source: github + "antifuchs/htpasswd-login/pull/7",
			origin: buckets, change: moveTo(bucketsWithoutCookies),
		},
		{
			name: "server drops the query string", source: github + "ShelterTechSF/askdarcel-web/pull/40",
			origin: buckets, change: moveTo(bucketsWithoutQuery),
		},
		{
			name: "server has the wrong storage folder", source: github + "Kozea/Radicale/issues/1105",
			origin: buckets, change: moveTo(noBuckets),
		},
		{
			name: "POST blocked to make it read-only", source: github + "grafana/grafana/issues/32720",
			origin: buckets, change: block(`http.method == "POST"`),
		},
	}
}

func ordinaryHeldOutCases() []drillCase {
	return []drillCase{
		{
			name: "equal server", source: github + "jupyter/notebook/issues/625",
			origin: notebooks, change: moveTo(notebooksCopy),
		},
		{
			name: "second route to the same server", source: github + "astronomer/astronomer/pull/569",
			origin: notebooks, change: moveTo(notebooks, notebooksCopy),
		},
		{
			name: "server clears Origin", source: github + "jupyter/notebook/issues/1311",
			origin: notebooks, change: moveTo(notebooksWithoutOrigin),
		},
		{
			name: "long timeout for kernels", source: github + "jupyter/notebook/issues/625",
			origin: notebooks, change: siteOptions("--origin-timeout", "10m"),
		},
		{
			name: "HTTPS only", source: github + "Cyb3rWard0g/HELK/issues/195",
			origin: notebooks, change: siteOptions("--https-only"),
		},
		{
			name: "metrics blocked", source: github + "linuxserver/reverse-proxy-confs/pull/525",
			origin: notebooks, change: block(`http.path == "/metrics"`),
		},
		{
			name: "server version hidden", source: github + "gratipay/grtp.co/pull/137",
			origin: notebooks, change: siteOptions("--response-header", "Server:"),
		},
		{
			name: "static files cached", source: github + "rpardini/docker-registry-proxy/pull/51",
			origin: notebooks, change: inOrder(siteOptions("--cache"), rule("cache", `http.path.startsWith("/static/")`, "cache", "ttl: 1h")),
		},
		{
			name: "Permissions-Policy", source: github + "mailcow/mailcow-dockerized/pull/4757",
			origin: notebooks, change: siteOptions("--response-header", "Permissions-Policy: camera=()"),
		},
		{
			name: "equal server", source: github + "linuxserver/reverse-proxy-confs/issues/193",
			origin: flows, change: moveTo(flowsCopy),
		},
		{
			name: "server names itself in a header", source: github + "hassio-addons/app-node-red/issues/190",
			origin: flows, change: moveTo(flowsWithServedBy),
		},
		{
			name: "X-Forwarded-Scheme added", source: github + "hassio-addons/app-node-red/issues/190",
			origin: flows, change: siteOptions("--request-header", "X-Forwarded-Scheme: https"),
		},
		{
			name: "generous body limit", source: github + "node-red/node-red/issues/3978",
			origin: flows, change: siteOptions("--body-limit", "200MiB"),
		},
		{
			name: "dotfiles blocked", source: github + "agarzon/nginx-config/issues/2",
			origin: flows, change: block(`http.path.contains("/.")`),
		},
		{
			name: "CORS for a dashboard", source: github + "Kozea/Radicale/issues/277",
			origin: flows, change: siteOptions("--cors", "https://dashboard.example.org"),
		},
		{
			name: "sign-ins limited", source: github + "RussellLuo/caddy-ext/issues/25",
			origin: flows, change: rateLimit(`http.path == "/auth/token"`, 20),
		},
		{
			name: "robots.txt added", source: github + "alphagov/spotlight/pull/613",
			origin: flows, change: siteOptions("--path", "/robots.txt", "--respond", "User-agent: *\nDisallow: /\n"),
		},
		{
			name: "equal server", source: github + "minio/object-browser/issues/2166",
			origin: buckets, change: moveTo(bucketsCopy),
		},
		{
			name: "second route to the same server", source: github + "minio/object-browser/issues/2166",
			origin: buckets, change: moveTo(buckets, bucketsCopy),
		},
		{
			name: "server does not buffer", source: github + "rustfs/rustfs/issues/374",
			origin: buckets, change: moveTo(unbufferedBuckets),
		},
		{
			name: "uploads not buffered", source: github + "minio/object-browser/issues/2166",
			origin: buckets, change: siteOptions("--stream"),
		},
		{
			name: "five minutes for a response", source: github + "rustfs/rustfs/issues/374",
			origin: buckets, change: siteOptions("--origin-timeout", "5m"),
		},
		{
			name: "HSTS for six months", source: github + "jwpconsulting/projectify/pull/570",
			origin: buckets, change: command("settings", "set", zoneName, "hsts=180d"),
		},
		{
			name: "admin API blocked", source: github + "bsdpot/potluck/pull/41",
			origin: buckets, change: block(`http.path.startsWith("/api/v1/admin")`),
		},
		{
			name: "nosniff", source: github + "distribution/distribution/issues/265",
			origin: buckets, change: siteOptions("--response-header", "X-Content-Type-Options: nosniff"),
		},
	}
}
