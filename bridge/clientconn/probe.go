package clientconn

import "time"

// This file defines how far the bridge tries a session's settings before it runs the session.

// ProbeTimeout limits the attempt to reach one address.
const ProbeTimeout = 5 * time.Second

// ProbeDepth selects what a probe tries. Each includes those before it.
type ProbeDepth int

const (
	// Address connects, including TLS and WebSocket. It sends no password or token.
	Address ProbeDepth = iota
	// Login presents the credentials. A webhook has no login, because any request would be a message.
	Login
	// Coexistence checks that an MQTT broker admits several connections with those credentials.
	Coexistence
)
