// Package mqtt implements bridge sessions for MQTT 5.0 and 3.1.1 over TCP, TLS or WebSocket.
// Incoming messages are acknowledged in arrival order, after all their routes have settled them.
// Outgoing messages stay queued in order until the broker confirms them. While a rejected message
// waits for a retry, messages on other topics may overtake it.
//
// The package uses the Eclipse Paho packet types, but not the Paho clients. Those block one
// goroutine per unconfirmed message, which loses the send order, and the two versions retain
// different state across reconnects. PUBLISH and its acknowledgements are the hot path and have
// their own codec here. Paho's keeps only one subscription identifier and copies each payload three
// times.
//
// # Limits
//
//   - With MQTT 5, unsettled incoming messages are limited by the receive maximum in CONNECT (MQTT
//     5.0 §3.1.2.11.3). That is the sum of the routes' in_flight, or readAheadWindow within
//     maxReadAheadBytes. With either version, session.Config.MemoryShare limits their size.
//   - With MQTT 3.1.1 or QoS 0, the session stops reading at twice that number. A session that also
//     publishes must keep reading to see acknowledgements. Its limits are the 65,535 packet
//     identifiers and, for QoS 0, the route queues.
//   - Unconfirmed outgoing messages are limited by the sending routes' in_flight, and on the wire
//     by the broker's receive maximum, or by qos2_window with MQTT 3.1.1.
//   - A packet is at most session.MaxMessageBytes. The payload of a larger message is skipped.
//   - Each connection uses three goroutines.
package mqtt

import "time"

// Connection timeouts.
const (
	connectTimeout    = 10 * time.Second // to dial and receive CONNACK
	disconnectTimeout = time.Second      // to send DISCONNECT and close
	subscribeTimeout  = 10 * time.Second // for which Unsubscribe waits
)
