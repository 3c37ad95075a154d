package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/alias"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

const queryTimeout = 2 * time.Second

var errServerFailure = errors.New("the resolver returned SERVFAIL")

// resolver is a stub resolver for one run.
type resolver struct {
	servers []netip.AddrPort
	conceal bool // errors must not name the servers
	// authoritative accepts a server that is not recursive, for the names that it serves itself.
	authoritative bool
	signatures    bool // set the DO bit

	mu   sync.Mutex
	down error // set once no server is usable, so that later steps do not wait again
	up   bool  // a server has responded
}

func newResolver(servers []netip.AddrPort, conceal bool) *resolver {
	r := &resolver{servers: servers, conceal: conceal}
	if len(servers) == 0 {
		if r.servers, r.down = alias.SystemServers(); r.down != nil {
			r.down = fmt.Errorf("no resolver is configured: %w", r.down)
		}
	}
	return r
}

// lookup returns a NOERROR or NXDOMAIN response. It disables DNSSEC validation, so that a wrong DS
// record fails only its own step.
func (r *resolver) lookup(ctx context.Context, name string, qtype uint16) (*dns.Msg, error) {
	return r.query(ctx, name, qtype, false)
}

func (r *resolver) query(ctx context.Context, name string, qtype uint16, validate bool) (*dns.Msg, error) {
	r.mu.Lock()
	err := r.down
	r.mu.Unlock()
	if err != nil {
		return nil, err
	}
	responded := false
	for attempt := range max(len(r.servers), 2) {
		server := r.servers[attempt%len(r.servers)].String()
		q := new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype).SetEdns0(1232, r.signatures)
		q.CheckingDisabled = !validate
		m, failure := exchange(ctx, "udp", server, q)
		if m != nil && m.Truncated {
			m, failure = exchange(ctx, "tcp", server, q)
		}
		if server = "the resolver " + server; r.conceal {
			server = "the resolver"
		}
		switch responded = responded || failure == nil; {
		case failure != nil:
			err = fmt.Errorf("%s did not respond", server)
		case m.Rcode == dns.RcodeServerFailure:
			return nil, fmt.Errorf("%w for %s %s", errServerFailure, name, dns.Type(qtype))
		case m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError:
			err = fmt.Errorf("%s returned %s", server, dns.RcodeToString[m.Rcode])
		case !m.RecursionAvailable && !(r.authoritative && m.Authoritative):
			err = fmt.Errorf("%s is not recursive", server)
		default:
			r.mu.Lock()
			defer r.mu.Unlock()
			r.up = true
			return m, nil
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !responded && !r.up {
		r.down = err
	}
	return nil, err
}

func exchange(ctx context.Context, protocol, server string, q *dns.Msg) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return network.ExchangeDNS(ctx, protocol, server, q)
}

// addresses returns the A and AAAA records of name, after any CNAME records.
func (r *resolver) addresses(ctx context.Context, name string) (v4, v6 []netip.Addr, err error) {
	if v4, err = r.addressesOf(ctx, name, dns.TypeA); err == nil {
		v6, err = r.addressesOf(ctx, name, dns.TypeAAAA)
	}
	return v4, v6, err
}

func (r *resolver) addressesOf(ctx context.Context, name string, qtype uint16) (all []netip.Addr, err error) {
	m, err := r.lookup(ctx, name, qtype)
	if err != nil {
		return nil, err
	}
	for _, rr := range m.Answer {
		if rr.Header().Rrtype == qtype {
			if a, err := netip.ParseAddr(dns.Field(rr, 1)); err == nil {
				all = append(all, a)
			}
		}
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return all, nil
}

// records returns the records of one type in a section.
func records[T dns.RR](section []dns.RR) (all []T) {
	for _, rr := range section {
		if record, ok := rr.(T); ok {
			all = append(all, record)
		}
	}
	return all
}

// owned returns the records of one type that belong to name, and not to the target of its CNAME.
func owned[T dns.RR](section []dns.RR, name string) []T {
	return slices.DeleteFunc(records[T](section), func(rr T) bool { return plain(rr.Header().Name) != name })
}

// plain returns a name in lower case without its final dot.
func plain(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }
