package originclient

import (
	"cmp"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// timeouts holds the effective timeouts of a connection. See Config for their meanings.
type timeouts struct{ dial, write, header, stream, idle time.Duration }

// timeouts returns the client's timeouts with the overrides of the pool that key belongs to.
func (c *Client) timeouts(key *connKey) timeouts {
	d := &c.config
	t := timeouts{d.DialTimeout, d.WriteTimeout, d.HeaderTimeout, d.StreamIdleTimeout, d.IdleConnTimeout}
	if key.transport == nil {
		return t
	}
	p := &key.transport.Timeouts
	return timeouts{
		dial:   cmp.Or(time.Duration(p.Connect), t.dial),
		write:  cmp.Or(time.Duration(p.Write), t.write),
		header: cmp.Or(time.Duration(p.ResponseHeader), t.header),
		stream: cmp.Or(time.Duration(p.StreamIdle), t.stream),
		idle:   cmp.Or(time.Duration(p.KeepAlive), t.idle),
	}
}

func (c *Call) timeouts() timeouts {
	return c.client.timeouts(&c.Request.Target.key).with(c.Request.Timeout)
}

// with applies Request.Timeout.
func (t timeouts) with(timeout time.Duration) timeouts {
	t.header, t.stream = cmp.Or(timeout, t.header), max(timeout, t.stream)
	return t
}

// idleTime returns how long the connection may be reused after this response, at most limit. It
// ends before the timeout in a Keep-Alive header, so that a request does not cross the origin's
// close in flight.
func (h *Head) idleTime(limit time.Duration) time.Duration {
	for rest := h.keepAliveHint; rest != ""; {
		var parameter string
		parameter, rest, _ = strings.Cut(rest, ",")
		name, value, _ := strings.Cut(parameter, "=")
		if seconds, ok := http1.ParseLength(strings.Trim(value, "\" \t")); ok && http1.EqualFold(http1.Trim(name), "timeout") {
			hint := time.Duration(min(seconds, 1<<31)) * time.Second
			limit = min(limit, hint-min(hint/2, time.Second))
		}
	}
	return limit
}
