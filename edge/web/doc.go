// Package web implements the node's HTTP proxy. Each request is handled under a single view,
// according to its zone's rules, pools and records.
//
// # Origin selection
//
// A request goes to the first of these that exists:
//
//  1. The pool named by a route rule in the origin phase.
//  2. The host's load balancer, matched exactly or by the closest wildcard. It uses the first
//     pool with a usable origin, then its fallback.
//  3. The zone's "default" pool, if the name is proxied.
//  4. The host's proxied record: its addresses or CNAME target, on port 80. A CNAME target is
//     resolved when connecting.
//
// A function selected in the function phase overrides all of these. A host with none of them, or
// with no zone, gets 404.
//
// # Forwarding
//
// Hop-by-hop headers, including all those listed in Connection, are removed in both directions.
// This also applies to 1xx responses and trailers. WebSocket is the only supported upgrade. Request
// trailers and their Trailer header are dropped (RFC 9110 §6.5.1). Response trailers are forwarded,
// except framing headers and those reserved for the node.
//
// Package edge/http/http1 serves HTTP/1.1 clients, and edge/http/h2server HTTP/2 clients.
//
// [Server.ServeHTTP3] serves HTTP/3 clients with quic-go.
//
// Origin requests use HTTP/1.1, with two exceptions that use HTTP/2: h2c origins, and gRPC requests
// to https origins that negotiate it. Ambiguous responses are rejected more strictly than in
// net/http.
//
// If an origin fails before completing its headers, the client gets 502. If it fails later, the
// client gets the partial response and the connection closes before the body is complete. The
// failure is logged and counted as an origin error.
//
// # Structure
//
// Three other packages do most of the work. decision evaluates the rules, proxycache
// serves and fills the cache, and originclient sends requests to origins.
//
// # Limits
//
// [Config] documents the limits. Package edge/capacity decides who gives way at them.
package web
