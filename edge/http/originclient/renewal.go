package originclient

import (
	"math/rand/v2"
	"time"
)

const (
	// A connection is replaced after renewalAge and a random part of renewalJitter, so that those of
	// one burst of requests are not replaced together.
	renewalAge    = 50 * time.Second
	renewalJitter = 20 * time.Second
	// renewalRetry is how long a connection stays in use after an attempt to replace it.
	renewalRetry = 15 * time.Second
)

// renewal says when to replace a connection. The zero value means never.
//
// A Kubernetes Service chooses a pod for each connection. When it drops that pod, the connection
// stays open, and steady traffic would keep it in use indefinitely. So the first request that finds
// the connection a minute old opens another, while other requests continue to use the old one. Only if
// that succeeds is the old one closed, after its last request. Otherwise the request uses it too.
//
// An origin at its limit can accept a connection and then close it, so over HTTP/2 success includes
// the reply to a PING. HTTP/1.1 has no such test: a single-threaded origin would not respond on the new
// connection while the old one is open.
type renewal struct{ at time.Time }

func (c *Client) newRenewal(key *connKey) renewal {
	if key.pin != nil {
		return renewal{} // the connection holds a visitor's login
	}
	age := renewalAge
	if keepAlive := c.timeouts(key).idle; keepAlive > c.config.IdleConnTimeout {
		age = max(age, keepAlive) // the pool has asked to reuse its connections for longer
	}
	age += rand.N(renewalJitter)
	return renewal{at: time.Now().Add(age)}
}

// due reports whether a request on the given route should replace the connection. While the origin's
// name does not resolve, an open connection is safer than a new one.
func (r *renewal) due(via *route) bool {
	return !r.at.IsZero() && time.Until(r.at) <= 0 && !via.unresolved()
}

func (r *renewal) postpone() { r.at = time.Now().Add(renewalRetry) }
