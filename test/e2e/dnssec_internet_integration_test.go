//go:build integration

package e2e_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

const signedApex = "example.com"

// privateRoot is a signed root zone on Knot that delegates signedApex.
type privateRoot struct {
	f    *fleet
	addr string
}

func startPrivateRoot(t *testing.T, f *fleet) *privateRoot {
	f.file("root.zone", `$TTL 1
. SOA ns. root. 1 3600 600 86400 1
. NS ns.
ns. TXT "no address, so that the control plane queries no server"
example.com. NS ns.
`)
	addr, _ := startKnotWith(t, f, map[string]string{".": "root.zone"},
		"acl:\n  - id: registrar\n    address: 127.0.0.1\n    action: update",
		map[string]string{".": "    acl: registrar\n    dnssec-signing: on\n"})
	return &privateRoot{f, addr}
}

// setDS replaces the DS set of signedApex, as a registrar would.
func (r *privateRoot) setDS(data ...string) { r.set(dns.TypeDS, 1, data...) }

func (r *privateRoot) set(rrtype uint16, ttl int, data ...string) {
	r.f.t.Helper()
	m := new(dns.Msg).SetUpdate(".")
	m.RemoveRRset([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: signedApex + ".", Rrtype: rrtype}}})
	for _, d := range data {
		rr, err := dns.NewRR(fmt.Sprintf("%s. %d %s %s", signedApex, ttl, dns.Type(rrtype), d))
		if err != nil {
			r.f.t.Fatal(err)
		}
		m.Insert([]dns.RR{rr})
	}
	if reply, err := dns.Exchange(m, r.addr); err != nil || reply.Rcode != dns.RcodeSuccess {
		r.f.t.Fatalf("the root refused the update: %v\n%s", err, reply)
	}
}

func atPort(addr string) string { return strings.Replace(addr, ":", "@", 1) }

// startValidator starts Unbound on addr. It trusts only the root, and asks any of servers for
// signedApex, or else follows the delegation. It does not try another server after a bogus answer.
func startValidator(t *testing.T, addr string, root *privateRoot, servers []string) *process {
	var anchors, stubs string
	root.f.await("the root is signed", func() error {
		reply, _, err := (&dns.Client{Net: "tcp"}).Exchange(new(dns.Msg).SetQuestion(".", dns.TypeDNSKEY), root.addr)
		if err != nil || len(reply.Answer) == 0 {
			return fmt.Errorf("%v, %v", reply, err)
		}
		for _, rr := range reply.Answer {
			anchors += fmt.Sprintf("    trust-anchor: \"%s\"\n", strings.Join(strings.Fields(rr.String()), " "))
		}
		return nil
	})
	if servers != nil {
		stubs = "stub-zone:\n    name: " + signedApex + "\n"
	}
	for _, s := range servers {
		stubs += "    stub-addr: " + atPort(s) + "\n"
	}
	dir := t.TempDir()
	conf := filepath.Join(dir, "unbound.conf")
	writeFile(t, conf, fmt.Sprintf(`server:
    interface: %s
    outgoing-interface: 127.0.0.1
    do-ip6: no
    do-not-query-localhost: no
    directory: %q
    username: ""
    chroot: ""
    pidfile: ""
    use-syslog: no
    val-log-level: 2
    val-max-restart: 0
    infra-cache-min-rtt: 2000
    aggressive-nsec: yes
%sstub-zone:
    name: "."
    stub-addr: %s
%s`, atPort(addr), dir, anchors, atPort(root.addr), stubs))
	return startBinary(t, installed(t, "unbound", "unbound"), "unbound", nil, "-d", "-c", conf)
}

// tsigKey is the output of gdn tsig add --json.
type tsigKey struct {
	Name      string `json:"name"`
	Algorithm string `json:"algorithm"`
	Secret    string `json:"secret"`
}

// startKnotSecondary starts Knot as a secondary of every node.
func startKnotSecondary(t *testing.T, f *fleet, key tsigKey, knotAddr string) {
	var remotes, names string
	for _, n := range f.nodes {
		remotes += fmt.Sprintf("  - id: %s\n    address: %s\n    key: %s\n", n.name, atPort(n.dns), key.Name)
		names += "    master: " + n.name + "\n"
	}
	dir := t.TempDir()
	conf := filepath.Join(dir, "knot.conf")
	writeFile(t, conf, fmt.Sprintf(`server:
    rundir: "%[1]s"
    listen: %[2]s
database:
    storage: "%[1]s"
log:
  - target: stderr
    any: info
key:
  - id: %[3]s
    algorithm: %[4]s
    secret: %[5]s
remote:
%[6]sacl:
  - id: nodes
    key: %[3]s
    action: notify
zone:
  - domain: %[7]s
    storage: "%[1]s"
    acl: nodes
%[8]s`, dir, atPort(knotAddr), key.Name, key.Algorithm, key.Secret, remotes, signedApex, names))
	startBinary(t, installed(t, "knotd", "knot"), "secondary knot", nil, "-c", conf)
}

// startNSDSecondary starts NSD as a secondary of every node.
func startNSDSecondary(t *testing.T, f *fleet, key tsigKey, nsdAddr string) {
	var requests string
	for _, n := range f.nodes {
		requests += fmt.Sprintf("    request-xfr: %s %s\n", atPort(n.dns), key.Name)
	}
	dir := t.TempDir()
	conf := filepath.Join(dir, "nsd.conf")
	writeFile(t, conf, fmt.Sprintf(`server:
    ip-address: %[2]s
    server-count: 1
    username: ""
    chroot: ""
    zonesdir: "%[1]s"
    database: ""
    pidfile: ""
    xfrdfile: "%[1]s/xfrd.state"
    xfrdir: "%[1]s"
    zonelistfile: "%[1]s/zone.list"
    xfrd-reload-timeout: 0
    rrl-ratelimit: 0
remote-control:
    control-enable: no
key:
    name: %[3]s
    algorithm: %[4]s
    secret: "%[5]s"
zone:
    name: %[6]s
    allow-notify: 127.0.0.1 %[3]s
%[7]s`, dir, atPort(nsdAddr), key.Name, key.Algorithm, key.Secret, signedApex, requests))
	startBinary(t, installed(t, "nsd", "nsd"), "secondary nsd", nil, "-d", "-c", conf)
}
