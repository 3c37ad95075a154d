// Package probe defines how far the bridge tries a session's settings before it runs the session.
package probe

import "time"

// Timeout limits the attempt to reach one address.
const Timeout = 5 * time.Second

// Depth selects what a probe tries. Each includes those before it.
type Depth int

const (
	// Address connects, including TLS and WebSocket. It sends no password or token.
	Address Depth = iota
	// Login presents the credentials. A webhook has no login, because any request would be a message.
	Login
	// Coexistence checks that an MQTT broker admits several connections with those credentials.
	Coexistence
)
