// Package clientconn helps a session keep its connection to a broker: it paces and retries, tells a
// refusal from an outage and a slow link from a dead one, and follows renewed credentials.
package clientconn
