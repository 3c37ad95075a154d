// Package testdns stands in for the DNS outside a platform: a resolver, the zone com, and the name
// servers of other providers.
package testdns

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"
)

// Address is where a Registry expects to be served, on port 53.
const Address = "192.0.2.53"

// Records is an authoritative server for whatever it holds. It is safe for concurrent use.
type Records struct {
	mu   sync.Mutex
	sets map[dns.Question][]dns.RR
}

// Set replaces a record set. Each value is the rest of a line in a zone file, after the type.
func (r *Records) Set(name string, ttl uint32, rrtype uint16, values ...string) {
	var set []dns.RR
	for _, value := range values {
		rr, err := dns.NewRR(dns.Fqdn(name) + " " + dns.TypeToString[rrtype] + " " + value)
		if err != nil {
			panic(err)
		}
		rr.Header().Ttl = ttl
		set = append(set, rr)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sets == nil {
		r.sets = map[dns.Question][]dns.RR{}
	}
	r.sets[dns.Question{Name: dns.Fqdn(name), Qtype: rrtype}] = set
}

func (r *Records) get(name string, rrtype uint16) []dns.RR {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.sets[dns.Question{Name: name, Qtype: rrtype}])
}

// ServeDNS implements dns.Handler.
func (r *Records) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	q, reply := query.Question[0], new(dns.Msg).SetReply(query)
	reply.Authoritative, reply.Answer = true, r.get(q.Name, q.Qtype)
	_ = w.WriteMsg(reply)
}

// Registry answers recursive queries from its records, and others as the server of com.
type Registry struct {
	Records
	// Glue holds the addresses that accompany referrals.
	Glue Records
	// Failing makes every answer SERVFAIL.
	Failing atomic.Bool
	// Referrals counts the queries that are not recursive.
	Referrals atomic.Int64
}

// NewRegistry returns a Registry without delegations.
func NewRegistry() *Registry {
	r := new(Registry)
	r.Set("com", 2, dns.TypeSOA, "ns.registry.test. hostmaster.registry.test. 1 2 3 4 2")
	r.Set("com", 2, dns.TypeNS, "ns.registry.test.")
	r.Set("ns.registry.test", 2, dns.TypeA, Address)
	return r
}

// ServeDNS implements dns.Handler.
func (r *Registry) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	q, reply := query.Question[0], new(dns.Msg).SetReply(query)
	reply.RecursionAvailable = query.RecursionDesired
	if !query.RecursionDesired {
		r.Referrals.Add(1)
	}
	found := r.get(q.Name, q.Qtype)
	switch {
	case r.Failing.Load():
		reply.Rcode = dns.RcodeServerFailure
	case found == nil:
		reply.Authoritative, reply.Ns = !query.RecursionDesired, r.get("com.", dns.TypeSOA)
	case query.RecursionDesired:
		reply.Answer = found
	default:
		reply.Ns = found
		for _, ns := range found {
			reply.Extra = append(reply.Extra, r.Glue.get(dns.Field(ns, 1), dns.TypeA)...)
		}
		if q.Qtype == dns.TypeNS {
			reply.Ns = append(reply.Ns, r.get(q.Name, dns.TypeDS)...)
		}
	}
	_ = w.WriteMsg(reply)
}

// Serve answers queries on a stream listener until the test ends.
func Serve(t testing.TB, l net.Listener, handler dns.Handler) {
	started := make(chan struct{})
	server := &dns.Server{Listener: l, Handler: handler, NotifyStartedFunc: func() { close(started) }}
	go func() { _ = server.ActivateAndServe() }()
	<-started
	t.Cleanup(func() { _ = server.Shutdown() })
}
