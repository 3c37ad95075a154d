// Package expr implements the rule expression language: CEL with variables that describe an HTTP
// request. It normalizes, type-checks, cost-limits and evaluates expressions.
//
// # Variables
//
//	http.host     string               normalized host, without port or trailing dot
//	http.method   string               request method as sent, such as "GET"
//	http.path     string               path as forwarded, not decoded further; starts with "/"
//	http.query    string               query as forwarded, without "?"
//	http.query_params  map(string, string)  decoded parameters
//	http.uri      string               path, followed by "?" and the query if present
//	http.scheme   string               "http" or "https"
//	http.version  string               "1.0", "1.1", "2" or "3"
//	http.headers  map(string, string)  names in any case; multiple values are joined with ", "
//	http.cookies  map(string, string)  first value of each cookie
//	ip.src        ip                   client address; IPv4-mapped addresses become IPv4
//	tls.sni       string               server name, or "" without TLS
//	tls.version   string               "1.2", "1.3", or "" without TLS
//	zone.name     string               zone apex
//
// A missing header or cookie evaluates to "" in http.headers["x"] and http.headers.x. To test for
// presence, use "x" in http.headers or has(http.headers.x).
//
// # Functions
//
//	ip(string) ip                        parses an address; IPv4-mapped addresses become IPv4
//	cidr(string) cidr                    parses an address or prefix and clears the host bits
//	cidr.contains(ip) bool
//	in_list(ip, "name") bool             searches one of the zone's ip lists
//	in_list(string, "name") bool         searches one of the zone's hostname or string lists
//	lower(string), upper(string) string  convert ASCII letters only
//	glob(string, string) bool            full match; * is any bytes, ? is one byte, \ escapes
//	starts_with, ends_with, contains(string, string) bool
//	string(ip) string                    formats an address (RFC 5952)
//
// CEL's operators and conversions are also available, as are size, startsWith, endsWith, contains,
// matches (RE2), has, all, exists, exists_one, map and filter. The list name of in_list and the
// pattern of matches must be string literals. [Check] validates patterns and literal addresses and
// prefixes.
//
// # Spelling
//
// Requests are normalized, so [Check] converts the literals that are compared with the path, query,
// host or a header name in the same way. The source text does not change. [Comparison.Review]
// reports each conversion, and each literal that no request can match.
//
// # Evaluation
//
// [Checked.Program] returns a stateless cel.Program that is safe for concurrent use. It contains no
// zone data, so zones can share it. Evaluate it with a *[Request], which supplies the variables and
// the zone's [Lists]. The result is a types.Bool or types.String. Evaluation can fail, for example
// on overflow or an unknown list. Callers should treat a failed rule as not matching.
package expr
