//go:build integration && linux

package compat

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"

	"github.com/miekg/dns"
)

// TestIntegrationSingleAddressFamily confirms a trial with all addresses at their defaults. The
// test binary runs itself in a network namespace whose only interface is loopback.
func TestIntegrationSingleAddressFamily(t *testing.T) {
	if binary := os.Getenv("GUARDYN_TEST_NAMESPACE_GDN"); binary != "" {
		trialOnDefaultAddresses(newGDN(t, binary))
		return
	}
	t.Parallel()
	self := "-test.run=^" + t.Name() + "$"
	for family, setup := range map[string]string{
		"IPv4": "echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6",
		"IPv6": "ip address del 127.0.0.1/8 dev lo",
	} {
		t.Run(family, func(t *testing.T) {
			t.Parallel()
			cmd := exec.Command("unshare", "--map-root-user", "--net",
				"sh", "-ec", "ip link set lo up; "+setup+`; exec "$0" "$1"`, os.Args[0], self)
			cmd.Env = append(os.Environ(), "GUARDYN_TEST_NAMESPACE_GDN="+current(t))
			_, err := output(cmd)
			check(t, err)
		})
	}
}

func trialOnDefaultAddresses(g gdn) {
	origin := httptest.NewServer(http.NotFoundHandler())
	defer origin.Close()
	host := origin.Listener.Addr().(*net.TCPAddr).IP.String()
	health := func(port string) string { return "http://" + net.JoinHostPort(host, port) + "/healthz" }
	g = g.with(g.bootstrap(sqliteURL)...).with("GUARDYN_DATABASE_URL="+sqliteURL, allowOrigins+",::1/128")
	g.start("serve", health("8080"))
	added := decode[object](g.t, g.run("node add --json --cohort a"))
	g.with("GUARDYN_NODE_TOKEN="+added["token"].(string)).start("edge", health("9090"))
	g.run("zone create example.com")
	g.run("record add example.com @ TXT udp")
	g.run(applyDirect)
	node{dns: net.JoinHostPort(host, "53")}.expectDNS(g.t, "example.com", dns.TypeTXT, `"udp"`)
	writeFile(g.t, g.dir, "pool", fmt.Sprintf("origins: [{name: a, address: %q}]", origin.Listener.Addr()))
	g.run("pool set example.com default pool")
	g.run("record add example.com www A 192.0.2.1 --proxied")
	g.run(applyTrial)

	writeFile(g.t, g.dir, "bridge.yaml", "version: 1\n")
	g.start("bridge --source file:bridge.yaml", health("9190"))
	g.run("bridge status")
}
