// Package fieldname classifies HTTP header names as hop-by-hop, reserved for the node, or available
// to clients and rules.
package fieldname

import (
	"net/textproto"
	"strings"
)

// NodePrefix is the lowercase prefix of request and response headers reserved for the node.
const NodePrefix = "x-guardyn-"

const forwardedPrefix = "x-forwarded-"

// HopByHop reports whether a canonical header name is always hop-by-hop, even if Connection does
// not list it (RFC 9110 §7.6.1).
func HopByHop(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection", "Te", "Trailer",
		"Transfer-Encoding", "Upgrade", "Http2-Settings":
		return true
	}
	return false
}

// Node reports whether name starts with NodePrefix, ignoring case.
func Node(name string) bool {
	return len(name) >= len(NodePrefix) && strings.EqualFold(name[:len(NodePrefix)], NodePrefix)
}

// API reports whether a canonical name belongs to the control plane's API or node protocol. A proxying
// node neither sets nor trusts these headers, and forwards them so that the API can be an origin.
// They remain reserved, so rules and functions cannot change them.
func API(name string) bool {
	rest, ok := strings.CutPrefix(name, "X-Guardyn-")
	if !ok {
		return false
	}
	switch rest {
	case "Config-Version", "Config-Hash", "Config-Signature", "Config-Key-Id", "Config-Activation", "Config-Generation",
		"Config-Freshness", "Config-Coding-Signature", "Config-Trusted-Keys", "Config-Have-Hash", "Config-Rejected",
		"Ack-Format", "Signs-Zones", "Recheck", "Rollout-Margin", "Purges", "Revision", "View-Workspace", "Known-Fields":
		return true
	}
	return false
}

// Reserved reports whether a request header is removed on arrival, unless it belongs to the [API].
// It ignores case and also matches aliases, such as X_Real_IP, that CGI-style servers map to the same
// variable (RFC 3875 §4.1.18). The name must not be empty.
func Reserved(name string) bool {
	switch name[0] {
	case 'X', 'x', 'F', 'f':
	case 'P', 'p':
		// CGI-style servers expose this header as HTTP_PROXY, which redirects their outgoing
		// requests.
		return strings.EqualFold(name, "Proxy")
	default:
		// Other names are reserved only as aliases of framing, host or credential headers.
		return strings.ContainsFunc(name, aliasing) && framing(dashed(name))
	}
	folded := dashed(name)
	return strings.HasPrefix(folded, NodePrefix) || strings.HasPrefix(folded, forwardedPrefix) ||
		folded == "forwarded" || folded == "x-forwarded" || folded == "x-real-ip"
}

// SettableInRequest reports whether a rule may set or remove the request header with the given
// canonical name. Framing headers, Host and reserved headers are excluded, except for the
// X-Forwarded-* headers that the node does not set itself.
func SettableInRequest(name string) bool {
	return name != "" && (!Reserved(name) || optionalForwarded(name)) && !fixed(name)
}

func optionalForwarded(name string) bool {
	rest, ok := strings.CutPrefix(name, "X-Forwarded-")
	return ok && rest != "For" && rest != "Host" && rest != "Proto" && !strings.ContainsFunc(rest, aliasing)
}

// SettableInAnswer is like SettableInRequest for response headers, of which fewer are reserved.
func SettableInAnswer(name string) bool {
	return name != "" && !Node(name) && !fixed(name) && name != "Proxy"
}

func fixed(name string) bool {
	return HopByHop(name) || name == "Host" || name == "Content-Length" || name == "Cdn-Loop"
}

// NamesClient reports whether a canonical name is that of a header with a list of client addresses.
// Nodes remove all of these from the requests of untrusted peers.
func NamesClient(name string) bool {
	return name == "X-Forwarded-For" || name == "X-Real-Ip" || AddressClaim(name)
}

var defaultClientHeaders = []string{"X-Forwarded-For"}

// ClientHeaders returns the effective value of the setting client_ip_headers. It must not be modified.
func ClientHeaders(configured []string) []string {
	if len(configured) == 0 {
		return defaultClientHeaders
	}
	return configured
}

// AddressClaim reports whether a canonical name, or its CGI-style alias, is a header that other
// proxies use to pass the client's IP address.
func AddressClaim(name string) bool {
	switch Read(name) {
	case "Ali-Cdn-Real-Ip", "Cdn-Src-Ip", "Cf-Connecting-Ip", "Cf-Connecting-Ipv6", "Cf-Pseudo-Ipv4", "Client-Ip",
		"Fastly-Client-Ip", "Fly-Client-Ip", "Incap-Client-Ip", "Proxy-Client-Ip", "Remote-Addr", "True-Client-Ip",
		"Wl-Proxy-Client-Ip", "X-Appengine-User-Ip", "X-Azure-Clientip", "X-Azure-Socketip", "X-Client-Ip",
		"X-Cluster-Client-Ip", "X-Envoy-External-Address", "X-Original-Forwarded-For", "X-Originating-Ip",
		"X-Proxyuser-Ip", "X-Remote-Addr", "X-Remote-Ip":
		return true
	}
	return false
}

// Read resolves a CGI-style alias, such as X_real_ip, to its canonical header name. Other canonical
// names are returned unchanged.
func Read(name string) string {
	if strings.ContainsFunc(name, aliasing) {
		return textproto.CanonicalMIMEHeaderKey(dashed(name))
	}
	return name
}

func framing(folded string) bool {
	switch folded {
	case "host", "content-length", "content-type", "transfer-encoding", "connection", "upgrade", "cdn-loop", "cookie", "authorization":
		return true
	}
	return false
}

// aliasing reports whether CGI-style servers may treat r as "-" in a header name.
func aliasing(r rune) bool {
	return r != '-' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z')
}

// dashed lowercases name and replaces every non-alphanumeric character with "-".
func dashed(name string) string {
	return strings.Map(func(r rune) rune {
		if aliasing(r) {
			return '-'
		}
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, name)
}
