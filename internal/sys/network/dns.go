package network

import (
	"context"

	"github.com/miekg/dns"
)

// DialDNS connects c to a DNS server over the Network that ctx carries, if any.
func DialDNS(ctx context.Context, c *dns.Client, address string) (*dns.Conn, error) {
	n := FromContext(ctx)
	if n == nil {
		return c.DialContext(ctx, address)
	}
	conn, err := n.DialContext(ctx, c.Net, address)
	if err != nil {
		return nil, err
	}
	return &dns.Conn{Conn: conn}, nil
}

// ExchangeDNS sends one query on a new connection from DialDNS. protocol is "udp" or "tcp".
func ExchangeDNS(ctx context.Context, protocol, address string, query *dns.Msg) (*dns.Msg, error) {
	c := &dns.Client{Net: protocol}
	conn, err := DialDNS(ctx, c, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	answer, _, err := c.ExchangeWithConnContext(ctx, query, conn)
	return answer, err
}
