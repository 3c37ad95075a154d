package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/health"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
	"github.com/guardyn-edge/guardyn/zone"
)

// checkOrigin runs a health check on the origin of the pool "main".
func checkOrigin(t *testing.T, c *Config) error {
	o := c.View().ZoneFor("example.com").Pools.Pool("main")[0]
	client := health.NewClient(health.ClientConfig{AllowedOrigins: c.AllowedOrigins, Resolver: c.Resolver})
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	return client.Check(ctx, new(zone.HealthCheck), health.Target{
		Scheme: o.Scheme, Address: o.Address, Host: "www.example.com", Transport: o.Transport,
	})
}

func TestShortOriginNamesAreResolvedAndGuarded(t *testing.T) {
	_, port, _ := net.SplitHostPort(startOrigin(t).address())
	resolver := nameserver(t, func(name string) string {
		if strings.HasPrefix(name, "nas.") { // with or without a search domain
			return "127.0.0.1"
		}
		return ""
	})
	for _, host := range []string{"nas", "localhost"} {
		for want, allowed := range map[int][]netip.Prefix{200: loopback, 502: nil} {
			n := startNode(t, func(c *Config) { c.AllowedOrigins, c.Resolver = allowed, resolver })
			n.publish(site(host + ":" + port))
			if got, err := n.get("/"), checkOrigin(t, &n.config); got.status != want || (err == nil) != (want == 200) {
				t.Errorf("%s: got %d and health check %v, want %d", host, got.status, err, want)
			}
		}
	}
}

func TestPinnedOriginCertificate(t *testing.T) {
	selfSigned := func(change func(*x509.Certificate)) *testcert.Pair {
		template := testcert.Authority("nas") // as openssl req -x509 writes it
		change(template)
		return testcert.New(template, nil)
	}
	nameless, twin := selfSigned(func(*x509.Certificate) {}), selfSigned(func(*x509.Certificate) {})
	expired := selfSigned(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	otherName := testcert.SelfSigned("nas.lan")
	for _, tc := range []struct {
		name            string
		served, trusted *testcert.Pair
		want            int
	}{
		{"common name only", nameless, nameless, 200},
		{"another name", otherName, otherName, 200},
		{"expired", expired, expired, 502},
		{"same subject, another key", twin, nameless, 502},
		{"issued for the host", testcert.New(testcert.Server("www.example.com"), nameless), nameless, 200},
		{"issued for another host", testcert.New(testcert.Server("nas.lan"), nameless), nameless, 502},
		{"untrusted, for the host", testcert.SelfSigned("www.example.com"), nameless, 502},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Connection", "close")
			}))
			// The trusted certificate follows in the chain, where anyone can put it.
			chain := [][]byte{tc.served.Leaf.Raw, tc.trusted.Leaf.Raw}
			o.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: chain, PrivateKey: tc.served.Key}}}
			o.Config.ErrorLog = silent
			o.StartTLS()
			defer o.Close()
			n := startNode(t)
			n.publish(site(o.Listener.Addr().String(), scheme(zone.SchemeHTTPS), mainPool(func(p *zone.Pool) { p.TLS.CA = string(tc.trusted.CertPEM) })))
			for _, session := range []string{"new", "resumed"} {
				if got := n.get("/"); got.status != tc.want {
					t.Errorf("%s session: got %d, want %d", session, got.status, tc.want)
				}
			}
			if err := checkOrigin(t, &n.config); (err == nil) != (tc.want == 200) {
				t.Errorf("health check: %v", err)
			}
		})
	}
}
