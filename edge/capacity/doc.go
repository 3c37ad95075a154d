// Package capacity decides who gives way when a node is full. One policy covers connections, open
// files, requests, tunnels, buffers and DNS over TCP:
//
//  1. Idle connections are reclaimed before any client is refused. See [Conns].
//  2. Under pressure, the heaviest client gives way first, and then its site. See [Shares].
//  3. Visitors cannot take what the operator and the node itself need. See [Files].
//  4. Each reached limit is recorded as a problem. See problem.Hit.
package capacity
