package zone

// Settings holds a zone's options. Zero values select the defaults, and explicit defaults are
// normalised to zero.
type Settings struct {
	// TraceSampling is the percentage of requests traced. Nil selects the default of 1.00%.
	TraceSampling *Percent `json:"trace_sampling,omitempty"`
	// LogSampling is the share of requests in the access log; default 100.00%.
	LogSampling *Percent `json:"log_sampling,omitempty"`
	// VersionHeader adds X-Guardyn-Version to HTTP responses.
	VersionHeader bool `json:"version_header,omitzero"`
	// Compression lets nodes compress responses with zstd, Brotli or gzip.
	Compression bool `json:"compression,omitzero"`
	// AlwaysHTTPS redirects plain HTTP requests to HTTPS.
	AlwaysHTTPS bool `json:"always_https,omitzero"`
	// HSTS is the max-age of Strict-Transport-Security (RFC 6797). Zero omits the header.
	HSTS                  Duration `json:"hsts,omitzero"`
	HSTSIncludeSubdomains bool     `json:"hsts_include_subdomains,omitzero"`
	// HSTSPreload consents to inclusion in the preload lists of browsers.
	HSTSPreload bool `json:"hsts_preload,omitzero" doc:"Add preload to Strict-Transport-Security."`
	// TLSMinVersion is 1.2 (default) or 1.3.
	TLSMinVersion string `json:"tls_min_version,omitempty"`
	// TLSCiphers lists IANA names of TLS 1.2 suites; empty means the node's safe default.
	TLSCiphers []string `json:"tls_ciphers,omitempty"`
	// HTTP3 makes nodes serve the zone's hosts over QUIC too, and advertise that in Alt-Svc.
	HTTP3 bool `json:"http3,omitzero" doc:"Whether nodes serve and advertise HTTP/3."`
	// OriginHTTPS makes proxied records without a pool use HTTPS on port 443 instead of HTTP on 80.
	OriginHTTPS bool `json:"origin_https,omitzero" doc:"Whether proxied records without a pool are reached over HTTPS on port 443."`
	// TrustedProxies is the sorted list of IP prefixes whose forwarding headers are trusted.
	TrustedProxies []string `json:"trusted_proxies,omitempty"`
	// ClientIPHeaders lists the headers in which trusted proxies name the client. The first that a
	// request has is used. The default is X-Forwarded-For.
	ClientIPHeaders []string `json:"client_ip_headers,omitempty" doc:"The headers in which trusted proxies name the client, in order of preference. The default is X-Forwarded-For."`
	// ErrorPages maps statuses from 400 to 599 to HTML that replaces the node's error pages. Each
	// page is at most 64 KiB.
	ErrorPages map[string]string `json:"error_pages,omitempty"`
	// SOA configures the SOA record. Its serial is derived from the generation.
	SOA SOA `json:"soa,omitzero"`
	// FleetAddresses makes proxied names answer with the addresses of every healthy node.
	FleetAddresses bool `json:"fleet_addresses,omitzero" doc:"Whether proxied names answer with the addresses of all healthy nodes instead of only the answering one."`
	// NormalizeURLs forwards the normalised host, path and query instead of those the client sent.
	NormalizeURLs bool `json:"normalize_urls,omitzero"`
	// NoReplay stops nodes from sampling the zone's requests and queries for replay.
	NoReplay bool `json:"no_replay,omitzero"`
	// NoCompare stops nodes from contacting the zone's backends to compare them before a change.
	NoCompare bool `json:"no_compare,omitzero"`
	// NoEvents stops nodes from reporting the zone's blocked, logged and failed requests.
	NoEvents bool `json:"no_events,omitzero" doc:"Whether nodes report no events of the zone's requests."`
	// EventClientAddresses adds the client's address to those events.
	EventClientAddresses bool `json:"event_client_addresses,omitzero" doc:"Whether events include the client's address."`
	// Checks holds the zone's declared checks by name.
	Checks map[string]Check `json:"checks,omitempty"`
	// CheckInterval is the time between two scheduled runs of the checks. The default is a minute.
	CheckInterval Duration `json:"check_interval,omitzero" doc:"The time between two scheduled runs of the declared checks, in whole minutes up to 24h. The default is 1m."`
	// NoScheduledChecks makes the checks run only around changes, and when a node starts.
	NoScheduledChecks bool `json:"no_scheduled_checks,omitzero" doc:"Whether the declared checks run only around changes, and when a node starts."`
}

// SOA holds the fields of a zone's SOA record except the serial (RFC 1035 §3.3.13). Zero fields
// select the defaults.
type SOA struct {
	// MName defaults to the first NS target at the apex, else "ns." + the zone's name; RName to
	// "hostmaster." + the zone's name.
	MName Name    `json:"mname,omitzero"`
	RName Mailbox `json:"rname,omitzero"`
	// These fields are in seconds. The defaults are Refresh 7200, Retry 3600, Expire 1209600,
	// Minimum 300 (negative caching, RFC 2308) and TTL 3600.
	Refresh uint32 `json:"refresh,omitzero"`
	Retry   uint32 `json:"retry,omitzero"`
	Expire  uint32 `json:"expire,omitzero"`
	Minimum uint32 `json:"minimum,omitzero"`
	TTL     uint32 `json:"ttl,omitzero"`
	// ZeroMinimum and ZeroTTL make a zero Minimum or TTL mean 0 seconds instead of the default.
	ZeroMinimum bool `json:"zero_minimum,omitzero" doc:"Serve a minimum of 0 unless minimum is set."`
	ZeroTTL     bool `json:"zero_ttl,omitzero" doc:"Serve a TTL of 0 unless ttl is set."`
}
