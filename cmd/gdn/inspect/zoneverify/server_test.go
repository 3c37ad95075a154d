package zoneverify

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testport"
)

// A fault changes the response r to q. It returns false to drop the response.
type fault func(q dns.Question, r *dns.Msg, udp bool) bool

// serve starts an authoritative server for example.com that shares no code with the comparison.
func serve(t *testing.T, text string, f fault) string {
	t.Helper()
	var records []dns.RR
	parser := dns.NewZoneParser(strings.NewReader(header+text), "example.com.", "")
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		wire := make([]byte, dns.MaxMsgSize) // a round trip normalises the escapes
		if _, err := dns.PackRR(rr, wire, 0, nil, false); err != nil {
			t.Fatal(err)
		}
		unpacked, _, _ := dns.UnpackRR(wire, 0)
		rr.Header().Name = strings.ToLower(unpacked.Header().Name)
		records = append(records, rr)
	}
	if err := parser.Err(); err != nil {
		t.Fatal(err)
	}
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		r := respond(records, q)
		_, udp := w.RemoteAddr().(*net.UDPAddr)
		if udp {
			r.Truncate(1232)
		}
		if f == nil || f(q.Question[0], r, udp) {
			_ = w.WriteMsg(r)
		}
	})
	address, release, err := testport.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	for _, network := range []string{"udp", "tcp"} {
		started := make(chan error, 2)
		s := &dns.Server{Addr: address, Net: network, Handler: handler, NotifyStartedFunc: func() { started <- nil }}
		go func() { started <- s.ListenAndServe() }()
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Shutdown() })
	}
	return address
}

func respond(records []dns.RR, query *dns.Msg) *dns.Msg {
	q, r := query.Question[0], new(dns.Msg).SetReply(query)
	if query.IsEdns0() != nil {
		r.SetEdns0(1232, false)
	}
	find := func(name string, rrtype uint16) (found []dns.RR) {
		for _, rr := range records {
			if rr.Header().Name == name && rr.Header().Rrtype == rrtype {
				found = append(found, dns.Copy(rr))
			}
		}
		return found
	}
	source := ""
	for _, start := range dns.Split(q.Name) {
		name := q.Name[start:]
		if ns := find(name, dns.TypeNS); ns != nil && name != "example.com." && (start > 0 || q.Qtype != dns.TypeDS) {
			r.Ns = ns
			for _, rr := range ns {
				r.Extra = slices.Concat(r.Extra, find(rr.(*dns.NS).Ns, dns.TypeA), find(rr.(*dns.NS).Ns, dns.TypeAAAA))
			}
			return r
		}
		if dname := find(name, dns.TypeDNAME); dname != nil && start > 0 {
			cname, _ := dns.NewRR(q.Name + " CNAME " + q.Name[:start] + dname[0].(*dns.DNAME).Target)
			r.Authoritative, r.Answer = true, append(dname, cname)
			return r
		}
		if source == "" && slices.ContainsFunc(records, func(rr dns.RR) bool { return dns.IsSubDomain(name, rr.Header().Name) }) {
			if source = name; start > 0 {
				source = "*." + name
			}
		}
	}
	r.Authoritative = true
	if r.Answer = find(source, q.Qtype); r.Answer == nil {
		r.Answer = find(source, dns.TypeCNAME)
	}
	for _, rr := range r.Answer {
		rr.Header().Name = strings.ToUpper(q.Name)
	}
	return r
}
