package originclient

import (
	"context"
	"net/netip"
	"slices"

	"github.com/guardyn-edge/guardyn/edge/originaddr"
	"github.com/guardyn-edge/guardyn/edge/pool"
)

// route is a call's choice among the addresses of a target that is given by name. It is zero for
// other targets.
type route struct {
	set     *originaddr.Set
	address *originaddr.Address   // of the current attempt; nil if none accepted a connection
	client  netip.Addr            // valid if the client should stay with one address
	tried   []*originaddr.Address // accepted a connection, but gave no response
}

// beginRoute resets c.route for the request's target.
func (c *Call) beginRoute() {
	c.route = route{}
	if r := &c.Request; r.Target.name != "" && (r.Sticky || r.Target.keepsClients) {
		c.route.client = r.Client
	}
}

// UseNames makes the client share a table with the health checks, so that it avoids the addresses
// that fail them.
func (c *Client) UseNames(names *originaddr.Table) { c.names.Store(names) }

// choose picks the address for an attempt on t, which has a name. It calls newContext only if it must
// wait for a lookup.
func (c *Client) choose(r *route, t *Target, newContext func() (context.Context, func())) error {
	set, ready, err := c.names.Load().Find(t.owner(), t.name)
	if err == nil && !ready {
		ctx, release := newContext()
		defer release()
		ctx, cancel := context.WithTimeout(ctx, c.timeouts(&t.key).dial)
		defer cancel()
		err = set.Await(ctx)
	}
	if err != nil {
		r.address = nil
		return connectError{error: err}
	}
	r.set, r.address = set, set.Pick(r.client, r.tried)
	return nil
}

// existing adapts a context that needs no release.
func existing(ctx context.Context) func() (context.Context, func()) {
	return func() (context.Context, func()) { return ctx, func() {} }
}

// key returns the key of the connections to the chosen address.
func (r *route) key(t *Target) connKey {
	key := t.key
	if r.address != nil {
		key.address = r.address.AddrPort
	}
	return key
}

// unresolved reports whether the target has a name whose last lookup returned no address.
func (r *route) unresolved() bool { return r.set != nil && !r.set.Resolves() }

// findOpen looks for an open connection after a new one has failed. It calls take with the key of each
// address until that returns true, and makes that address the current one.
func (r *route) findOpen(t *Target, take func(connKey) bool) bool {
	if r.set == nil {
		return take(t.key)
	}
	failed := r.address
	for a := range r.set.Ranked(r.client, r.tried) {
		r.address = a
		if take(r.key(t)) {
			return true
		}
	}
	r.address = failed
	return false
}

// leaveAddress gives up the address of a failed attempt, and reports whether another server is left
// to try. An address of the other family is usually the same server.
func (r *route) leaveAddress() bool {
	failed := r.address
	if failed == nil || len(r.tried) == pool.MaxRetries {
		return false
	}
	r.tried = append(r.tried, failed)
	return slices.ContainsFunc(r.set.Addresses(), func(a *originaddr.Address) bool {
		return a.Addr().Is4() == failed.Addr().Is4() && !slices.Contains(r.tried, a)
	})
}

// noteAttempt records whether the current address responded. A failure counts only without a request
// body, because a client can stall its upload.
func (c *Call) noteAttempt(err error) {
	switch a := c.route.address; {
	case a == nil:
	case err == nil:
		a.Responded()
	case c.Request.Body == nil && !IsRefusedStream(err) && !c.canceller.Cancelled():
		a.Failed()
	}
}
