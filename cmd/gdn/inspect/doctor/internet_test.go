package doctor_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testdns"
)

const resolverAddress = "192.0.2.53"

// internet is a validating resolver in front of a small DNS hierarchy. The parent zone delegates
// example.com to a node, or to a provider that has records of its own.
type internet struct {
	fleet *rig.Fleet

	mu      sync.Mutex
	records []dns.RR // everything that the nodes do not serve
	// rcodes makes the resolver fail for the names at and below a key.
	rcodes map[string]int
	bogus  bool // the provider's signatures are invalid
	// rejects stands for a cached failure of validation, whose cause is gone.
	rejects bool
}

func startInternet(t *testing.T, f *rig.Fleet) *internet {
	n := &internet{fleet: f, rcodes: map[string]int{}}
	n.add("com. SOA a.gtld.test. root.gtld.test. 1 1 1 1 1", "ns1.provider.test. A 198.51.100.53", "example.com. NS ns1.example.com.")
	n.add("com. NS a.gtld.test.", "a.gtld.test. A "+resolverAddress)
	provider := new(testdns.Records)
	provider.Set("example.com", 60, dns.TypeSOA, "ns1.provider.test. root.provider.test. 1 1 1 1 1")
	l, err := f.Net.Host("198.51.100.53").Listen(":53")
	f.Must(l, err)
	testdns.Serve(t, l, provider)
	l, err = f.Net.Host(resolverAddress).Listen(":53")
	f.Must(l, err)
	testdns.Serve(t, l, n)
	return n
}

func (n *internet) change(edit func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	edit()
}

// add adds records in zone file format.
func (n *internet) add(lines ...string) {
	for _, line := range lines {
		rr, err := dns.NewRR(line)
		n.fleet.Must(rr, err)
		n.change(func() { n.records = append(n.records, rr) })
	}
}

// remove removes the records of a name and type.
func (n *internet) remove(name string, rrtype uint16) {
	n.change(func() {
		n.records = slices.DeleteFunc(n.records, func(rr dns.RR) bool { return rr.Header().Name == name && rr.Header().Rrtype == rrtype })
	})
}

// delegate sets the name servers of example.com at the registrar.
func (n *internet) delegate(servers ...string) {
	n.remove("example.com.", dns.TypeNS)
	for _, server := range servers {
		n.add("example.com. NS " + server)
	}
	time.Sleep(5 * time.Second) // until the control plane no longer reuses its last check
	synctest.Wait()
}

// useProvider moves example.com to another DNS provider that has the given records.
func (n *internet) useProvider(lines ...string) {
	n.delegate("ns1.provider.test.")
	n.add(lines...)
}

func (n *internet) find(name string, rrtype uint16) (found []dns.RR) {
	for _, rr := range n.records {
		switch h := rr.Header(); {
		case h.Name != name:
		case h.Rrtype == rrtype:
			found = append(found, rr)
		case h.Rrtype == dns.TypeCNAME:
			return append([]dns.RR{rr}, n.find(rr.(*dns.CNAME).Target, rrtype)...)
		}
	}
	return found
}

func (n *internet) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	q, reply := query.Question[0], new(dns.Msg).SetReply(query)
	reply.RecursionAvailable = true
	fromNode := false
	n.change(func() {
		servers := n.find("example.com.", dns.TypeNS)
		inZone := dns.IsSubDomain("example.com.", q.Name) && q.Qtype != dns.TypeDS
		invalid := n.find("example.com.", dns.TypeDS) != nil && (n.bogus || n.find("example.com.", dns.TypeDNSKEY) == nil)
		for name, rcode := range n.rcodes {
			if query.RecursionDesired && dns.IsSubDomain(name, q.Name) {
				reply.Rcode = rcode
				return
			}
		}
		switch {
		case !query.RecursionDesired:
			glue, _ := dns.NewRR("ns1.example.com. A " + nodeAddress)
			reply.Ns, reply.Extra = n.find(q.Name, dns.TypeNS), []dns.RR{glue}
			reply.Authoritative = reply.Ns == nil
			if query.IsEdns0().Do() {
				reply.Ns = append(reply.Ns, n.find(q.Name, dns.TypeDS)...)
			}
		case inZone && (invalid || n.rejects) && !query.CheckingDisabled:
			reply.Rcode = dns.RcodeServerFailure
		case inZone && servers == nil:
			reply.Rcode = dns.RcodeNameError
		case inZone && len(servers) == 1 && strings.HasSuffix(servers[0].String(), ".example.com."):
			fromNode = true
		default:
			reply.Answer = n.find(q.Name, q.Qtype)
		}
	})
	if fromNode {
		reply.Rcode = dns.RcodeServerFailure
		if m, err := n.fleet.Nodes[0].Lookup(q.Name, q.Qtype); err == nil && m.Rcode != dns.RcodeRefused {
			reply.Rcode, reply.Answer, reply.Ns = m.Rcode, m.Answer, m.Ns
		}
	}
	_ = w.WriteMsg(reply)
}
