package alias

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

const (
	// queryTimeout limits one exchange with one server.
	queryTimeout = 2 * time.Second
	// maxServers limits the configured servers, as in resolv.conf(5).
	maxServers = 3
	// udpSize avoids IP fragmentation.
	udpSize = 1232
	// defaultNegativeTTL applies to an empty answer without a SOA record, in seconds.
	defaultNegativeTTL = 60

	systemResolvConf = "/etc/resolv.conf"
)

// ParseServers parses resolver addresses. The default port is 53.
func ParseServers(list []string) ([]netip.AddrPort, error) {
	if len(list) > maxServers {
		return nil, fmt.Errorf("%d resolvers are listed, but the limit is %d", len(list), maxServers)
	}
	var servers []netip.AddrPort
	for _, text := range list {
		server, err := netip.ParseAddrPort(text)
		if addr, bare := netip.ParseAddr(text); bare == nil {
			server, err = netip.AddrPortFrom(addr, 53), nil
		}
		if err != nil || server.Port() == 0 {
			return nil, fmt.Errorf("%q is not a resolver address; use an IP address with an optional port, "+
				"such as 192.0.2.53 or [2001:db8::53]:5353", text)
		}
		servers = append(servers, server)
	}
	return servers, nil
}

// client is a stub resolver. Unlike net.Resolver, it reports TTLs, tells NXDOMAIN from an empty
// answer, and uses neither search domains nor /etc/hosts.
type client struct {
	servers    []netip.AddrPort
	resolvConf string // read for each query if servers is empty, so that changes apply
	preferred  atomic.Int32
}

// response holds the addresses of one type. They are empty only if the name has none.
type response struct {
	addresses []netip.Addr
	ttl       uint32
}

var errNoSuchName = errors.New("the name does not exist (NXDOMAIN)")

// query asks each server in turn, beginning with the last one that responded.
func (c *client) query(ctx context.Context, name string, qtype uint16) (r response, err error) {
	servers := c.servers
	if len(servers) == 0 {
		if servers, err = readResolvConf(c.resolvConf); err != nil {
			return r, fmt.Errorf("%w; set GUARDYN_ALIAS_RESOLVERS", err)
		}
	}
	first := int(c.preferred.Load())
	for attempt := range max(len(servers), 2) {
		i := (first + attempt) % len(servers)
		q := new(dns.Msg).SetQuestion(name, qtype).SetEdns0(udpSize, false)
		var m *dns.Msg
		if m, err = exchange(ctx, "udp", servers[i], q); m != nil && m.Truncated {
			m, err = exchange(ctx, "tcp", servers[i], q)
		}
		if err == nil {
			r, err = parseResponse(q.Question[0], m)
		}
		if err == nil || errors.Is(err, errNoSuchName) {
			c.preferred.Store(int32(i))
			return r, err
		}
		err = fmt.Errorf("resolver %s: %w", servers[i], err)
	}
	return response{}, err
}

func readResolvConf(path string) ([]netip.AddrPort, error) {
	config, err := dns.ClientConfigFromFile(path)
	if err != nil {
		return nil, err
	}
	var servers []netip.AddrPort
	for _, text := range config.Servers {
		if addr, err := netip.ParseAddr(text); err == nil && len(servers) < maxServers {
			servers = append(servers, netip.AddrPortFrom(addr, 53))
		}
	}
	if len(servers) == 0 {
		return nil, fmt.Errorf("%s lists no name server", path)
	}
	return servers, nil
}

func exchange(ctx context.Context, protocol string, server netip.AddrPort, q *dns.Msg) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c := dns.Client{Net: protocol, Timeout: queryTimeout}
	conn, err := network.DialDNS(ctx, &c, server.String())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	// The library observes a context's deadline, but not its cancellation.
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	m, _, err := c.ExchangeWithConnContext(ctx, q, conn)
	return m, err
}

// parseResponse returns the addresses at the end of the CNAME chain that begins at the question.
func parseResponse(q dns.Question, m *dns.Msg) (response, error) {
	switch {
	case m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError:
		return response{}, fmt.Errorf("the response is %s", dns.RcodeToString[m.Rcode])
	case !m.Response || m.Truncated || len(m.Question) != 1 || m.Question[0].Qtype != q.Qtype || !strings.EqualFold(m.Question[0].Name, q.Name):
		return response{}, errors.New("the response is incomplete or does not match the query")
	case m.Rcode == dns.RcodeNameError:
		return response{}, errNoSuchName
	}
	r, name := response{ttl: math.MaxInt32}, q.Name
	lower := func(ttl uint32) {
		if r.ttl = min(r.ttl, ttl); ttl > math.MaxInt32 {
			r.ttl = 0 // RFC 2181 §8
		}
	}
	cnames := map[string]*dns.CNAME{}
	for _, rr := range m.Answer {
		if cname, ok := rr.(*dns.CNAME); ok {
			cnames[strings.ToLower(cname.Hdr.Name)] = cname
		}
	}
	for hops := 0; cnames[name] != nil; hops++ {
		if hops == len(cnames) {
			return response{}, errors.New("the CNAME chain loops")
		}
		lower(cnames[name].Hdr.Ttl)
		name = strings.ToLower(cnames[name].Target)
	}
	for _, rr := range m.Answer {
		var addr netip.Addr
		switch rr := rr.(type) {
		case *dns.A:
			addr, _ = netip.AddrFromSlice(rr.A.To4())
		case *dns.AAAA:
			addr, _ = netip.AddrFromSlice(rr.AAAA)
		}
		if h := rr.Header(); addr.IsValid() && h.Rrtype == q.Qtype && strings.EqualFold(h.Name, name) {
			r.addresses = append(r.addresses, addr)
			lower(h.Ttl)
		}
	}
	if len(r.addresses) > 0 {
		return r, nil
	}
	// Tell an empty answer from a referral or an unfinished chain (RFC 2308 §2.2).
	for _, rr := range m.Ns {
		if soa, ok := rr.(*dns.SOA); ok {
			lower(min(soa.Hdr.Ttl, soa.Minttl))
			return r, nil
		}
	}
	referral := slices.ContainsFunc(m.Ns, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeNS })
	if referral || !m.RecursionAvailable && (!m.Authoritative || name != q.Name) {
		return response{}, errors.New("the server did not resolve the name; use a recursive resolver")
	}
	lower(defaultNegativeTTL)
	return r, nil
}
