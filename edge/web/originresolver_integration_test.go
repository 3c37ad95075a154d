//go:build integration

package web

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/originaddr"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// Each case has its own resolv.conf, and a network with only loopback. The first name server knows
// lan.example, and the second is a public one.
func TestIntegrationOriginsOutliveTheSystemResolver(t *testing.T) {
	const private = "search lan.example\nnameserver 127.0.0.53"
	for _, c := range []struct {
		host, conf string
		rcode      int
		newConn    int // the status of a request that needs a new connection
	}{
		{"app", private, dns.RcodeServerFailure, 200},
		{"web.shop", private, dns.RcodeServerFailure, 200},
		{"full.lan.example", private, dns.RcodeServerFailure, 200},
		{"app.lan.example", private + "\nnameserver 127.0.0.54", dns.RcodeRefused, 502},
		// Another server may have the address of a removed name, whatever the search domains return.
		{"removed.lan.example", "search failing.example\nnameserver 127.0.0.53", dns.RcodeNameError, 502},
	} {
		for _, library := range []string{"go", "cgo"} {
			t.Run(library+"-"+c.host, func(t *testing.T) {
				t.Parallel()
				if os.Getenv("GUARDYN_TEST_NAMESPACE") == "" {
					rerunWithResolver(t, library, c.conf)
					return
				}
				disturbResolver(t, c.host, c.rcode, c.newConn)
			})
		}
	}
}

func rerunWithResolver(t *testing.T, library, conf string) {
	const script = `ip link set lo up
		echo "$3" >"$2/resolv.conf"
		echo 'hosts: dns' >"$2/nsswitch.conf"
		for file in resolv.conf nsswitch.conf; do mount --bind "$2/$file" /etc/$file; done
		exec "$0" "$1"`
	cmd := exec.Command("unshare", "--map-root-user", "--net", "--mount", "sh", "-ec", script,
		os.Args[0], "-test.run="+strings.Replace(t.Name(), "/", "/^", 1)+"$", t.TempDir(), conf)
	cmd.Env = append(os.Environ(), "GUARDYN_TEST_NAMESPACE=1", "GODEBUG=netdns="+library+"+2")
	out, err := cmd.CombinedOutput()
	usedC := strings.Contains(string(out), ") = cgo")
	if err != nil || usedC != (library == "cgo") {
		t.Fatalf("%v; used the C library: %t\n%s", err, usedC, out)
	}
}

func disturbResolver(t *testing.T, host string, rcode, newConn int) {
	private := serveLAN(t, "127.0.0.53:53")
	public := serveLAN(t, "127.0.0.54:53")
	public.Store(dns.RcodeNameError)
	origin := newTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/close" {
			closesConnections(w, r)
		}
	}))
	origin.Start()
	defer origin.Close()
	address := strings.Replace(origin.Listener.Addr().String(), "127.0.0.1", host, 1)
	names := originaddr.NewTable(net.DefaultResolver, loopback)
	defer names.Close()
	set, _, _ := names.Find("test", address)
	n := startNode(t)
	n.origins.UseNames(names)
	n.publish(site(address))
	expect := func(path string, status int) {
		t.Helper()
		if got := n.get(path).status; got != status {
			t.Fatalf("got %d, want %d", got, status)
		}
	}

	expect("/", 200)
	private.Store(int32(rcode))
	testwait.Until(t, "a lookup fails", func() bool { return !set.Resolves() })
	for range 49 {
		expect("/", 200)
	}
	expect("/close", 200)
	expect("/", newConn)
	private.Store(dns.RcodeSuccess)
	testwait.Until(t, "a lookup succeeds", set.Resolves)
	expect("/", 200)
}

// serveLAN starts a name server that knows only lan.example, and returns its response code for that.
// It fails for failing.example.
func serveLAN(t *testing.T, address string) *atomic.Int32 {
	conn, err := net.ListenPacket("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	rcode := new(atomic.Int32)
	go dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		q := query.Question[0]
		m := new(dns.Msg).SetRcode(query, dns.RcodeNameError)
		m.RecursionAvailable = true
		if strings.HasSuffix(q.Name, ".lan.example.") {
			m.Rcode = int(rcode.Load())
		}
		if strings.HasSuffix(q.Name, ".failing.example.") {
			m.Rcode = dns.RcodeServerFailure
		}
		if m.Rcode == dns.RcodeSuccess && q.Qtype == dns.TypeA {
			record, _ := dns.NewRR(q.Name + " A 127.0.0.1")
			m.Answer = []dns.RR{record}
		}
		w.WriteMsg(m)
	}))
	return rcode
}
