//go:build integration

package e2e_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testacme"
)

// startBIND runs named with the given options and further statements.
func startBIND(t *testing.T, dir, options, statements string) *process {
	conf := filepath.Join(dir, "named.conf")
	writeFile(t, conf, fmt.Sprintf(`options {
	directory %q; pid-file none; session-keyfile none; listen-on-v6 { none; };
	%s
};
controls { };
%s`, dir, options, statements))
	return startBinary(t, installed(t, "named", "bind9"), "BIND", nil, "-g", "-4", "-n", "1", "-c", conf)
}

// startBINDValidator starts a resolver that trusts only the private root.
func (m *movingDomain) startBINDValidator(t *testing.T) (addr string, _ *process) {
	var anchors string
	for _, rr := range must(askDO(m.root.addr, ".", dns.TypeDNSKEY)).Answer {
		if k, ok := rr.(*dns.DNSKEY); ok {
			anchors += fmt.Sprintf(". static-key %d %d %d %q; ", k.Flags, k.Protocol, k.Algorithm, k.PublicKey)
		}
	}
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "hints"), ". 3600 NS root.servers.\nroot.servers. 3600 A 192.0.2.1\n")
	named := startBIND(t, dir, "listen-on port 5353 { 127.0.0.1; }; dnssec-validation yes; servfail-ttl 0;",
		fmt.Sprintf(`trust-anchors { %s}; zone "." { type hint; file "hints"; };`, anchors))
	addr = "127.0.0.1:5353"
	m.await("BIND resolves", func() error {
		reply, err := askDO(addr, "www.example.com.", dns.TypeA)
		if err == nil && len(reply.Answer) == 0 {
			err = fmt.Errorf("got:\n%s\n%s", reply, named.Output.String())
		}
		return err
	})
	return addr, named
}

// serveLame refuses every query, like a server whose zone has been deleted.
func serveLame(t *testing.T) {
	refuse := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		_ = w.WriteMsg(new(dns.Msg).SetRcode(query, dns.RcodeRefused))
	})
	conn, listener := must(net.ListenPacket("udp", "192.0.2.40:53")), must(net.Listen("tcp", "192.0.2.40:53"))
	t.Cleanup(func() { _, _ = conn.Close(), listener.Close() })
	for _, server := range []*dns.Server{{PacketConn: conn, Handler: refuse}, {Listener: listener, Handler: refuse}} {
		go func() { _ = server.ActivateAndServe() }()
	}
}

// A user makes the usual mistakes in a move, and then only follows the advice. Each seed chooses the
// mistakes. Neither Unbound nor BIND may ever fail.
func TestIntegrationTimedCarelessMoves(t *testing.T) {
	seeds := []string{"1"}
	if soaking() {
		seeds = append(seeds, "2", "3", "4")
	}
	runIsolated(t, seeds, func(t *testing.T, seed string) {
		choose := rand.New(rand.NewPCG(must(strconv.ParseUint(seed, 10, 64)), 0))
		m, unbound := newMovingDomain(t, false)
		serveLame(t)
		bind, named := m.startBINDValidator(t)
		m.otherResolvers = []string{bind}
		stop := m.watch()

		// The imported NS records still name the old provider, alone or beside the new servers.
		stale := append(slices.Clone(m.target[:choose.IntN(len(m.target)+1)]), "old.servers.")
		m.setNSRecords(stale...)
		m.lame = []string{"lame.servers."}
		delegatesFirst := choose.IntN(2) == 0
		if delegatesFirst {
			m.root.set(dns.TypeNS, delegationTTL, slices.Concat(m.target, m.lame)...)
		}
		t.Logf("the NS records are %v; delegated first: %t", stale, delegatesFirst)
		m.follow([]string{"enable"}, "secure")
		if !slices.Contains(m.taken, "correct_ns_records") || m.taken[len(m.taken)-1] != "add_ds" {
			t.Errorf("the advice was %v", m.taken)
		}
		m.moveOut(t)
		if secure := stop(); secure == 0 || strings.Contains(unbound.Output.String(), "validation failure") || t.Failed() {
			t.Errorf("%d answers were authenticated; Unbound logged:\n%s\nBIND logged:\n%s", secure, unbound.Output.String(), named.Output.String())
		}
	})
}

// servedEverywhere returns the TXT values that a CA finds whichever name server it asks.
func (m *movingDomain) servedEverywhere(name string) (values []string) {
	// Pebble waits only briefly, so this avoids the resolver.
	if strings.HasSuffix(name, ".example.net.") {
		reply, err := askDO("192.0.2.50:53", name, dns.TypeCNAME)
		if err != nil || len(reply.Answer) == 0 {
			return nil
		}
		name = dns.Field(reply.Answer[0], 1)
	}
	found := make([][]string, len(m.servers))
	var asking sync.WaitGroup
	for i, server := range m.servers {
		asking.Go(func() {
			reply, err := askDO(server, name, dns.TypeTXT)
			if err != nil || len(reply.Answer) == 0 {
				m.t.Logf("%s has no value for %s: %v, %v", server, name, reply, err)
				return
			}
			for _, rr := range reply.Answer {
				found[i] = append(found[i], dns.Field(rr, 1))
			}
		})
	}
	asking.Wait()
	values = found[0]
	for _, others := range found[1:] {
		values = slices.DeleteFunc(values, func(v string) bool { return !slices.Contains(others, v) })
	}
	return values
}

// One secondary only polls, and example.net stays on BIND with a CNAME record for its challenges.
func TestIntegrationTimedWildcardsAtTheFirstOrder(t *testing.T) {
	runIsolated(t, []string{"polling"}, func(t *testing.T, _ string) {
		var m *movingDomain
		ca := testacme.Start(t, testacme.Options{TXT: func(name string) []string { return m.servedEverywhere(name) }})
		m, _ = newMovingDomain(t, false, ca.Environ()[:2]...)
		m.root.set(dns.TypeNS, delegationTTL, m.target...)
		m.wantDelegation("delegated")

		// BIND listens only on the addresses of interfaces.
		m.runClient(true, nil, "ip", "address", "add", "192.0.2.50/32", "dev", "lo")
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, "zone"), "$TTL 1\n@ SOA bind.servers. admin 1 3600 600 86400 1\n@ NS bind.servers.\n"+
			"_acme-challenge CNAME net.acme.example.com.\n")
		startBIND(t, dir, "listen-on { 192.0.2.50; }; recursion no; dnssec-validation no;", `zone "example.net" { type primary; file "zone"; };`)
		m.await("BIND", func() error { return answersZone("192.0.2.50:53", "example.net.") })

		m.gdn("zone", "create", "example.net")
		m.gdn("tls", "add", "example.net", "*.example.net", "--managed")
		const wildcards = 10
		for i := range wildcards {
			m.gdn("tls", "add", signedApex, fmt.Sprintf("*.w%d.example.com", i), "--managed")
		}
		m.gdn("apply", "--direct", "--wait")
		for valid := 1; valid <= wildcards+1; valid++ {
			m.await(fmt.Sprint(valid, " certificates"), func() error {
				if out := m.gdn("tls", "status"); strings.Count(out, " valid ") < valid {
					return fmt.Errorf("got:\n%s", out)
				}
				return nil
			})
		}
		if orders := ca.Requests(testacme.NewOrder); orders != wildcards+1 {
			t.Errorf("%d orders were placed, want %d", orders, wildcards+1)
		}

		m.wantOutput(m.gdn("site", "add", "app.w0.example.com", "--origin", "http://"+m.origin), "uses the certificate of *.w0.example.com")
		if out := m.gdn("tls", "list", signedApex); strings.Contains(out, "app.w0") {
			t.Errorf("the site has its own TLS host:\n%s", out)
		}
	})
}

func TestIntegrationNodeNoticesThatItsCertificateExpires(t *testing.T) {
	t.Parallel()
	f := newACMEFleet(t, "", 1, 12*time.Second)
	f.gdn("tls", "add", "example.com", "www", "--managed")
	f.gdn("apply", "--accept-disruption")
	f.awaitCertificate(wwwHost, "")
	f.control.Kill()
	n := f.nodes[0]
	f.await("the expiry", func() error {
		if _, err := n.visit(wwwHost, f.ca.Roots); err == nil {
			return errors.New("the certificate is still valid")
		}
		return nil
	})
	n.Kill()
	n.start()
	f.await("the metrics", func() error {
		page := getFrom(n.admin, "", "/metrics")
		for _, want := range []string{
			`guardyn_edge_managed_certificates{state="expired"} 1`, `guardyn_edge_problems{kind="certificate"} 1`,
			"\nguardyn_edge_managed_certificate_expires_seconds 1.",
		} {
			if !strings.Contains(page, want) {
				return fmt.Errorf("they lack %s", want)
			}
		}
		return nil
	})
	f.await("readiness for the other sites", func() error { return httpOK("http://" + n.admin + "/readyz") })
}
