//go:build integration

package compat

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// A primary is a server that accepts dynamic updates of example.com.
type primary struct {
	addr string
	keys []tsigKey
	pids []int
}

// updateFleet is a control plane on SQLite with its nodes.
type updateFleet struct {
	gdn
	primary
	stopControl func()
	nodes       []node
}

// updateKeys share the load, because each key has a rate limit.
const updateKeys = 10

// zoneOfSize returns a zone file with that many records.
func zoneOfSize(records int) string {
	var text strings.Builder
	text.WriteString("$TTL 60\n@ SOA ns admin 1 3600 600 86400 60\n@ NS ns\nns A 127.0.0.1\n")
	for i := range records - 3 {
		fmt.Fprintf(&text, "static%d A %s\n", i, hostAddress(i))
	}
	return text.String()
}

func hostAddress(n int) string { return fmt.Sprintf("198.18.%d.%d", n/256%256, n%256) }

func newUpdateFleet(t testing.TB, binary string, nodes, records int) *updateFleet {
	f := &updateFleet{gdn: newGDN(t, binary)}
	f.gdn = f.with(f.bootstrap(sqliteURL)...).with("GUARDYN_RATE_LIMIT_EXEMPT=127.0.0.0/8").at(freeAddr(t))
	f.pid = new(int)
	f.stopControl = f.serve(sqliteURL)
	f.pids = append(f.pids, *f.pid)
	for i := range nodes {
		f.nodes = append(f.nodes, f.addNode(fmt.Sprint("node", i), "--cohort"))
		f.pids = append(f.pids, *f.pid)
	}
	f.addr = f.nodes[0].dns
	writeFile(t, f.dir, "zone", zoneOfSize(records))
	f.run("zone create example.com")
	f.run("zone import example.com zone")
	f.run(applyDirect)
	for i := range updateKeys {
		f.keys = append(f.keys, decode[tsigKey](t, f.run(fmt.Sprintf("tsig add example.com key%d --allow update --json", i))))
	}
	return f
}

func (f *updateFleet) upgradeControl() {
	f.stopControl()
	f.binary = current(f.t)
	f.with("GUARDYN_DATABASE_URL=" + sqliteURL).run("migrate")
	f.stopControl = f.serve(sqliteURL)
}

// send signs an update, and returns an error unless it is acknowledged.
func (p primary) send(m *dns.Msg, key tsigKey) error {
	name := dns.Fqdn(key.Name)
	c := dns.Client{Timeout: timeout, TsigSecret: map[string]string{name: key.Secret}}
	reply, _, err := c.Exchange(m.SetTsig(name, dns.HmacSHA256, 300, time.Now().Unix()), p.addr)
	if err == nil && reply.Rcode != dns.RcodeSuccess {
		err = fmt.Errorf("the update of %s got %s", m.Ns[0].Header().Name, dns.RcodeToString[reply.Rcode])
	}
	return err
}

func hostRecord(host, address int) *dns.A {
	header := dns.RR_Header{Name: fmt.Sprintf("host%d.example.com.", host), Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}
	return &dns.A{Hdr: header, A: net.ParseIP(hostAddress(address))}
}

// lease registers a new host as a DHCP server does (RFC 4703 §5.3.1).
func (p primary) lease(host int) error {
	address := hostRecord(host, host)
	digest := sha256.Sum256([]byte(address.Hdr.Name))
	id := &dns.DHCID{Hdr: address.Hdr, Digest: base64.StdEncoding.EncodeToString(append([]byte{0, 1, 1}, digest[:]...))}
	id.Hdr.Rrtype = dns.TypeDHCID
	m := new(dns.Msg).SetUpdate("example.com.")
	m.NameNotUsed([]dns.RR{address})
	m.Insert([]dns.RR{address, id})
	return p.send(m, p.keys[0])
}

// serves returns an error unless rr is the only record of its set.
func (p primary) serves(rr *dns.A) error {
	c := dns.Client{Timeout: timeout}
	reply, _, err := c.Exchange(new(dns.Msg).SetQuestion(rr.Hdr.Name, dns.TypeA), p.addr)
	if err == nil && (len(reply.Answer) != 1 || !dns.IsDuplicate(reply.Answer[0], rr)) {
		err = fmt.Errorf("%s serves %v, want %v", p.addr, reply.Answer, rr)
	}
	return err
}

// servesLeases returns an error for the first of the hosts that is missing.
func (p primary) servesLeases(hosts int) error {
	for host := range hosts {
		if err := p.serves(hostRecord(host, host)); err != nil {
			return err
		}
	}
	return nil
}

// The release acknowledges updates that it does not serve, once a waiting edit keeps its log full.
func TestIntegrationUpgradeWithAFullLog(t *testing.T) {
	t.Parallel()
	const hosts, clients = 480, 20
	f := newUpdateFleet(t, fifthRelease.binary(t), 1, 3)
	f.run("change freeze")
	f.run("record add example.com note TXT hello --publish --wait=false")
	var sending sync.WaitGroup
	for first := range clients {
		sending.Go(func() {
			for host := first; host < hosts; host += clients {
				if err := f.lease(host); err != nil {
					t.Error(err)
				}
			}
		})
	}
	sending.Wait()
	if t.Failed() || f.servesLeases(hosts) == nil {
		t.Fatal("want a full log, and every update acknowledged")
	}
	awaitLeases := func(when string) {
		t.Helper()
		testwait.Eventually(t, "all hosts "+when, func() error { return f.servesLeases(hosts) })
	}

	f.nodes[0].stop()
	f.upgradeControl()
	upgraded := f.startNode("node0")
	f.addr = upgraded.dns
	awaitLeases("during the freeze")

	f.run("change resume")
	upgraded.expectDNS(t, "note.example.com", dns.TypeTXT, `"hello"`)
	check(t, f.servesLeases(hosts))
	if saved := strings.Count(f.run("zone export example.com"), "DHCID"); saved != hosts {
		t.Errorf("the export has %d of %d hosts", saved, hosts)
	}
}

func TestIntegrationReviewOutlastsAnUpgrade(t *testing.T) {
	t.Parallel()
	f := newUpdateFleet(t, lastRelease.binary(t), 1, 3)
	f.run("zone create example.net")
	f.run("record add example.net www A 192.0.2.1")
	f.run(applyDirect)
	request := func(zone string) object {
		f.run("record add " + zone + " reviewed TXT yes")
		return decode[object](t, f.run("review request --json "+zone))
	}
	approved, rejected := request("example.com"), request("example.net")
	apply := fmt.Sprint("apply --safe --zone example.com --expect ", approved["plan_hash"])

	f.upgradeControl()
	f.run(apply + " --dry-run")
	testwait.Eventually(t, "the node to forward updates", func() error { return f.lease(0) })
	f.run(apply + " --dry-run")
	check(t, f.lease(1))

	reject := f.command(t.Context(), fmt.Sprint("review reject ", rejected["id"], " --drop"))
	reject.Args = append(reject.Args, "records reviewed.example.net TXT")
	_, err := output(reject)
	check(t, err)

	f.run("record add example.com unseen TXT no")
	f.run(apply)
	f.nodes[0].expectDNS(t, "reviewed.example.com", dns.TypeTXT, `"yes"`)
	reply, err := dns.Exchange(new(dns.Msg).SetQuestion("unseen.example.com.", dns.TypeTXT), f.addr)
	if err != nil || reply.Rcode != dns.RcodeNameError {
		t.Errorf("the edit that nobody has reviewed: %v, %v", reply, err)
	}
	check(t, f.servesLeases(2))
}
