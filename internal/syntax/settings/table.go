package settings

// Features that other packages refer to.
const (
	FeatureCompression     = "compression"
	FeatureTrafficEvidence = "traffic_evidence"
)

// Sections returns the settings in the order of the console and the help. A map has a section of
// its own.
func Sections() []Section {
	return []Section{
		{Title: "HTTPS", Settings: []Setting{
			{Key: "always_https", Label: "Redirect HTTP to HTTPS"},
			{Key: "http3", Label: "Serve HTTP/3", Feature: "http3"},
			{Key: "origin_https", Label: "Use HTTPS to the origins of records without a pool", Feature: "origin_https", Disruptive: true},
			{Key: "tls_min_version", Label: "Minimum TLS version", Default: "1.2", Choices: []string{"1.2", "1.3"}},
			{Key: "hsts", Label: "HSTS lifetime", Default: "off", Hint: "For example 180d."},
			{Key: "hsts_include_subdomains", Label: "Apply HSTS to subdomains"},
			{Key: "hsts_preload", Label: "Allow browsers to preload HSTS", Feature: "hsts_preload"},
		}},
		{Title: "Requests and responses", Settings: []Setting{
			{Key: "normalize_urls", Label: "Normalize URLs before forwarding them", Feature: "normalize_urls", Disruptive: true},
			{Key: "compression", Label: "Compress responses with zstd, Brotli or gzip", Feature: FeatureCompression},
		}},
		{Title: "DNS", Settings: []Setting{
			{Key: "fleet_addresses", Label: "Answer proxied names with the addresses of all healthy nodes", Feature: "fleet_addresses", Disruptive: true},
		}},
		{Title: "Observability", Settings: []Setting{
			{Key: "log_sampling", Label: "Requests logged", Default: "100.00%"},
			{Key: "trace_sampling", Label: "Requests traced", Default: "1.00%"},
			{Key: "version_header", Label: "Add X-Guardyn-Version to responses"},
			{Key: "no_events", Label: "Do not record blocked, logged and failed requests as events", Feature: "request_events"},
			{Key: "event_client_addresses", Label: "Store client addresses in events", Feature: "request_events"},
			{Key: "no_replay", Label: "Do not sample this zone's traffic for replay", Feature: FeatureTrafficEvidence},
			{Key: "no_compare", Label: "Do not send requests to compare old and new backends", Feature: "no_compare"},
		}},
		{Title: "Proxies and ciphers", Help: "Write one value on each line.", Folded: true, Settings: []Setting{
			{Key: "trusted_proxies", Label: "Trusted proxies", Hint: "IP prefixes whose forwarding headers are trusted."},
			{Key: "tls_ciphers", Label: "TLS 1.2 cipher suites"},
		}},
		{Title: "SOA record", Help: "Times are in seconds.", Folded: true, Settings: []Setting{
			{Key: "soa.mname", Label: "Primary name server", Default: "the first NS record"},
			{Key: "soa.rname", Label: "Contact", Default: "hostmaster"},
			{Key: "soa.refresh", Label: "Refresh", Default: "7200"},
			{Key: "soa.retry", Label: "Retry", Default: "3600"},
			{Key: "soa.expire", Label: "Expire", Default: "1209600"},
			{Key: "soa.minimum", Label: "Negative caching", Default: "300"},
			{Key: "soa.ttl", Label: "TTL", Default: "3600"},
			{Key: "soa.zero_minimum", Label: "Use 0 if negative caching is empty", FormOnly: true},
			{Key: "soa.zero_ttl", Label: "Use 0 if the TTL is empty", FormOnly: true},
		}},
		{Title: "Error pages", Settings: []Setting{
			{Key: "error_pages", Entry: "503", Label: "HTML that replaces the nodes' own page for a status"},
		}},
		{Title: "Trial checks", Settings: []Setting{
			{Key: "checks", Entry: "home", Label: `"URL [STATUS] [TEXT]" or "NAME TYPE [ANSWER]"`, Feature: FeatureTrafficEvidence},
		}},
	}
}
