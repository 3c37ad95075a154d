package nameserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/zoneimport"
)

const (
	// maxAttempts is how often a query is sent before it fails.
	maxAttempts = 4
	udpSize     = 1232
)

// A Client sends non-recursive queries, one at a time. It starts with UDP and changes the transport
// after each network error. It stays on TCP after truncation, because that is how servers signal
// their UDP rate limit.
type Client struct {
	Address string // HOST:PORT
	// Timeout applies to each attempt.
	Timeout time.Duration

	useTCP, noEDNS bool
	tcp            *connection
}

// Close closes the client's TCP connection, if it has one.
func (c *Client) Close() {
	if c.tcp != nil {
		c.tcp.close()
		c.tcp = nil
	}
}

// An RcodeError is an error response.
type RcodeError int

func (e RcodeError) Error() string { return "the server responded " + rcodeName(int(e)) }

// Query returns an answer, a referral or a negative answer. It retries network errors and error
// responses other than NOTIMP, up to maxAttempts in total.
func (c *Client) Query(ctx context.Context, name zone.Name, t zone.RRType) (*dns.Msg, error) {
	var last error
	for attempt := 1; ; attempt++ {
		r, err := c.attempt(ctx, name, t)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			c.useTCP = !c.useTCP
			if _, responded := errors.AsType[RcodeError](last); !responded {
				last = errors.New(describe(err))
			}
		// Accept any authoritative answer: after a CNAME or DNAME, the rcode refers to the target
		// (RFC 6604).
		case r.Rcode == dns.RcodeSuccess, r.Rcode == dns.RcodeNameError, r.Authoritative && len(r.Answer) > 0:
			return r, nil
		case r.Rcode == dns.RcodeNotImplemented:
			return nil, RcodeError(r.Rcode)
		default:
			last = RcodeError(r.Rcode)
		}
		if attempt == maxAttempts {
			return nil, last
		}
		if err == nil { // some servers enforce a rate limit with REFUSED or SERVFAIL
			select {
			case <-ctx.Done():
			case <-time.After(c.Timeout / 16 << attempt):
			}
		}
	}
}

// attempt sends a query. It resends it at once over TCP after truncation, without EDNS after
// FORMERR, and on a new connection if a reused one fails.
func (c *Client) attempt(ctx context.Context, name zone.Name, t zone.RRType) (*dns.Msg, error) {
	for {
		q := new(dns.Msg).SetQuestion(name.String()+".", uint16(t))
		q.RecursionDesired = false
		if !c.noEDNS {
			q.SetEdns0(udpSize, false)
		}
		reused := c.tcp != nil
		r, err := c.exchange(ctx, q)
		switch {
		case err != nil:
			if c.Close(); !reused { // a server may close a connection between queries
				return nil, err
			}
		case r.Truncated && c.useTCP:
			c.Close()
			return nil, errors.New("the response is truncated even over TCP")
		case r.Truncated:
			c.useTCP = true
		case r.Rcode == dns.RcodeFormatError && !c.noEDNS:
			c.noEDNS = true
		default:
			return r, nil
		}
	}
}

func (c *Client) exchange(ctx context.Context, q *dns.Msg) (r *dns.Msg, err error) {
	conn := c.tcp
	switch {
	case !c.useTCP:
		if conn, err = dial(ctx, "udp", c.Address, c.Timeout); err != nil {
			return nil, err
		}
		defer conn.close()
	case conn == nil:
		if conn, err = dial(ctx, "tcp", c.Address, c.Timeout); err != nil {
			return nil, fmt.Errorf("connect over TCP: %w", err)
		}
		c.tcp = conn
	}
	_ = conn.SetDeadline(time.Now().Add(c.Timeout))
	if err := conn.WriteMsg(q); err != nil {
		return nil, err
	}
	for {
		r, err := conn.ReadMsg()
		switch {
		case r == nil:
			return nil, err
		case r.Id != q.Id || !r.Response:
		case r.Truncated: // ignore err: the message may end in the middle of a record
			return r, nil
		default:
			return r, err
		}
	}
}

// Locate resolves address and returns the IP:PORT of the first server that responds. It returns an
// error if that server is not authoritative for apex.
func Locate(ctx context.Context, address string, apex zone.Name, timeout time.Duration) (string, error) {
	host, port, _ := net.SplitHostPort(address)
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil {
		err = failure("check the name server's name, or use its IP address", "%s: %s", address, describe(err))
	}
	for _, ip := range ips {
		c := Client{Address: net.JoinHostPort(ip, port), Timeout: timeout}
		r, queryErr := c.Query(ctx, apex, zone.TypeSOA)
		c.Close()
		if _, responded := errors.AsType[RcodeError](queryErr); responded || queryErr == nil {
			return c.Address, checkAuthority(address, apex, r, queryErr)
		}
		err = failure("check the address and port, and that your network allows DNS traffic to it",
			"%s did not respond over UDP or TCP: %s", address, queryErr)
	}
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	return "", err
}

func checkAuthority(address string, apex zone.Name, r *dns.Msg, err error) error {
	fix := fmt.Sprintf("use one of the provider's name servers for this zone; dig NS %s lists them", apex)
	if err != nil {
		return failure(fix, "%s does not serve %s: %s", address, apex, err)
	}
	if r.Authoritative && slices.ContainsFunc(r.Answer, func(rr dns.RR) bool { return isSOA(rr, apex) }) {
		return nil
	}
	for _, rr := range r.Ns {
		if ns, ok := rr.(*dns.NS); ok && zoneimport.Owner(rr) == apex && !r.RecursionAvailable {
			return failure(fix, "%s does not serve %s: it delegates the zone to %s", address, apex, ns.Ns)
		}
	}
	if r.RecursionAvailable && !r.Authoritative {
		return failure(fix, "%s is a resolver, not an authoritative server for %s", address, apex)
	}
	return failure(fix, "%s is not authoritative for %s", address, apex)
}

func isSOA(rr dns.RR, apex zone.Name) bool {
	_, ok := rr.(*dns.SOA)
	return ok && zoneimport.Owner(rr) == apex
}
