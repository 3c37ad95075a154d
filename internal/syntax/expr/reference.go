package expr

import (
	"fmt"
	"io"
	"strings"
)

// referenceEntry is one table row in the reference, including an example expression.
type referenceEntry struct{ name, kind, text, example string }

var (
	referenceVariables = []referenceEntry{
		{"http.host", "string", "Request host in lower case and ASCII (A-label) form, without port or trailing dot", `http.host == "www.example.com"`},
		{"http.method", "string", "Request method as sent, normally upper case", `http.method in ["GET", "HEAD"]`},
		{"http.path", "string", `[Normalized](urls.md#what-rules-see) request path, starting with "/"`, `http.path == "/login"`},
		{"http.query", "string", `Normalized query string, without the leading "?"`, `http.query.contains("debug=1")`},
		{"http.query_params", "map(string, string)", "Decoded query parameters by name; a repeated parameter has its first " +
			"value, but [access rules](urls.md#queries) test every value", `http.query_params["rest_route"].startsWith("/wp/v2/users")`},
		{"http.uri", "string", `Path, followed by "?" and the query string if there is one`, `http.uri == "/search?q=a"`},
		{"http.raw_host", "string", "Host as the client sent it, with its port", `http.raw_host.endsWith(":8443")`},
		{"http.raw_uri", "string", "Path and query as the client sent them, without dot segments and before rewrites. " +
			"Use it to compute values, not to control access.", `http.raw_uri.endsWith("?")`},
		{"http.raw_path", "string", "The path of `http.raw_uri`", `http.raw_path != http.path`},
		{"http.raw_query", "string", "The query of `http.raw_uri`", `http.raw_query.contains(";")`},
		{"http.scheme", "string", `Request scheme: "http" or "https"`, `http.scheme == "http"`},
		{"http.version", "string", `HTTP version: "1.0", "1.1", "2" or "3"`, `http.version == "1.0"`},
		{"http.headers", "map(string, string)", "Request headers by name, in any case; multiple values are joined " +
			"with a comma and a space", `http.headers["user-agent"].startsWith("curl/")`},
		{"http.cookies", "map(string, string)", "Cookies by name; a repeated cookie has its first value", `"session" in http.cookies`},
		{"http.status", "int", "Status of the response, only in the phase `transform_response`. Replay and `gdn rules test` " +
			"assume that a backend responds with 200.", `http.status < 400`},
		{"http.cache_status", "string", `What the cache did: "hit", "stale", "revalidated", "collapsed", "miss" or "bypass". It is empty for a file, ` +
			`a POST or a site without a cache. ` +
			"It exists only in `transform_response`, and is empty in replay and `gdn rules test`.", `http.cache_status != "hit"`},
		{"http.from_file", "bool", "Whether the response is one of the site's files, and not that of a fallback origin. It exists only in " +
			"`transform_response`. Replay and `gdn rules test` assume that the file exists.", `!http.from_file`},
		{"ip.src", "ip", "Client IP address; IPv4-mapped addresses are converted to IPv4", `ip.src == ip("192.0.2.1")`},
		{"tls.sni", "string", "TLS server name (SNI), or empty without TLS", `tls.sni != ""`},
		{"tls.version", "string", `TLS version: "1.2", "1.3", or empty without TLS`, `tls.version == "1.2"`},
		{"zone.name", "string", "Name of the zone (its apex)", `http.host == zone.name`},
	}
	referenceFunctions = []referenceEntry{
		{"ip(string)", "ip", "Parses an IP address; IPv4-mapped addresses are converted to IPv4", `ip.src != ip("2001:db8::1")`},
		{"cidr(string)", "cidr", "Parses a CIDR prefix or a single address", `cidr("192.0.2.0/24").contains(ip.src)`},
		{"cidr.contains(ip)", "bool", "Tests whether the prefix contains the address", `!cidr("2001:db8::/32").contains(ip.src)`},
		{"in_list(ip, name)", "bool", "Tests whether the zone's named `ip` list contains the address", `in_list(ip.src, "office")`},
		{"in_list(string, name)", "bool", "Tests whether the zone's named `hostname` or `string` list contains the string", `in_list(http.host, "sites")`},
		{"lower(string)", "string", "Converts ASCII letters to lower case", `lower(http.path) == "/admin"`},
		{"upper(string)", "string", "Converts ASCII letters to upper case", `upper(http.query) == "A"`},
		{"trim_prefix(string, string)", "string", "Removes a prefix, if present", `trim_prefix(http.path, "/api") == "/users"`},
		{"trim_suffix(string, string)", "string", "Removes a suffix, if present", `trim_suffix(http.path, "/") == "/docs"`},
		{
			"regex_replace(string, pattern, replacement)", "string", "Replaces the first match of an RE2 pattern, if there is one. " +
				"In the replacement, `$1` to `$9` and `${name}` stand for groups, and `$$` for a dollar sign. Both must be string literals.",
			`regex_replace(http.path, "^/v(\\d)/(.*)$", "/$2/$1") == "/users/2"`,
		},
		{"url_encode(string)", "string", "Percent-encodes every byte except letters, digits and `-._~`", `url_encode(http.path) == "%2F"`},
		{"glob(string, pattern)", "bool", "Matches the whole string: `*` matches any bytes, `?` matches one " +
			"byte, and a backslash escapes the next byte", `glob(http.path, "/img/*.png")`},
		{"starts_with(string, string)", "bool", "Tests for a prefix, like the `startsWith` method", `starts_with(http.path, "/api/")`},
		{"ends_with(string, string)", "bool", "Tests for a suffix, like the `endsWith` method", `ends_with(http.path, ".php")`},
		{"contains(string, string)", "bool", "Tests for a substring, like the `contains` method", `contains(http.query, "union")`},
		{"string(ip)", "string", "Formats an address as text (RFC 5952)", `string(ip.src) == "192.0.2.1"`},
	}
)

// Variable describes a variable that expressions can read.
type Variable struct{ Name, Example string }

// Variables lists the variables in the order of the reference.
func Variables() (all []Variable) {
	for _, e := range referenceVariables {
		all = append(all, Variable{e.name, e.example})
	}
	return all
}

// WriteReference writes the expression language reference as Markdown.
func WriteReference(w io.Writer) error {
	var b strings.Builder
	b.WriteString("# Expressions\n\n" +
		"Rule expressions are written in [CEL](https://cel.dev). A rule's condition must evaluate to true or\n" +
		"false. Rate limit keys and [computed values](../guide/rules.md#computed-values) must evaluate to strings.\n\n" +
		"Syntax is checked when you save a rule. Types, names and cost are checked when a snapshot is built,\n" +
		"by `gdn plan` or `gdn apply`. If an expression fails on a request, the rule does not match and the\n" +
		"zone gets an [event](../operations/troubleshooting.md#why-was-a-request-blocked). Use `gdn rules test` to see how rules handle a request.\n\n" +
		"This page is generated by `make docs`.\n")
	table := func(title, head, text string, entries []referenceEntry) {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n| %s | Type | Description | Example |\n| --- | --- | --- | --- |\n", title, text, head)
		for _, e := range entries {
			fmt.Fprintf(&b, "| `%s` | %s | %s | `%s` |\n", e.name, e.kind, e.text, e.example)
		}
	}
	table("Variables", "Variable", "A missing header, cookie or parameter evaluates to an empty string. To test for presence, use\n"+
		"`\"x\" in http.headers`. There is no variable for the client's country.", referenceVariables)
	table("Functions", "Function", "You can also use CEL's standard operators and type conversions, as well as "+
		"`size`, `matches` (RE2),\n"+
		"`has`, `all`, `exists`, `exists_one`, `map` and `filter`. List names and `matches` patterns must be\n"+
		"string literals.", referenceFunctions)
	fmt.Fprintf(&b, "\n"+
		"## Limits and cost\n\n"+
		"An expression can have at most %d characters, %d syntax tree nodes and %d levels of nesting.\n\n"+
		"When a snapshot is built, each expression's cost is estimated for the largest request. One unit is\n"+
		"about one evaluation step or ten bytes of string scanning. An estimate above %d is rejected.\n"+
		"Cost is not measured at run time.\n\n"+
		"A node skips a rule without evaluating it if the request's host, method or path cannot match.\n"+
		"This applies when the expression compares `http.host`, `http.method` or `http.path` with string\n"+
		"literals using `==`, `in`, `starts_with` or `glob`. You can combine such comparisons with `&&`, or\n"+
		"with `||` on the same variable, up to %d values per variable.\n", MaxSource, MaxNodes, MaxDepth, MaxCost, MaxNeed)
	_, err := io.WriteString(w, b.String())
	return err
}
