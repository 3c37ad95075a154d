package run_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/guardyn-edge/guardyn/bridge/run"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
	"github.com/guardyn-edge/guardyn/test/support/testnats"
	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// authority signs certificates into a directory, where NAME.pem and NAME.key are.
type authority struct {
	dir  string
	pair *testcert.Pair
}

func newAuthority(dir, name string) authority {
	a := authority{dir, testcert.New(testcert.Authority(name), nil)}
	a.pair.Write(dir, name)
	return a
}

// issue writes a certificate, which is valid for an hour unless the template sets NotAfter.
func (a authority) issue(name string, template *x509.Certificate) {
	template.Subject = pkix.Name{CommonName: name}
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	template.NotBefore = template.NotAfter.Add(-2 * time.Hour)
	testcert.New(template, a.pair).Write(a.dir, name)
}

// natsTLS runs a NATS server with that certificate, which asks for clients' ones if it is mutual, and returns its port.
func natsTLS(t *testing.T, dir, name string, mutual bool) string {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}}
	if mutual {
		ca, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
		if err != nil {
			t.Fatal(err)
		}
		config.ClientCAs, config.ClientAuth = x509.NewCertPool(), tls.RequireAndVerifyClientCert
		config.ClientCAs.AppendCertsFromPEM(ca)
	}
	s := testnats.Start(t, &server.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), TLS: true, TLSConfig: config, TLSTimeout: 10,
	})
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	_, port, _ := net.SplitHostPort(s.Addr().String())
	return port
}

func TestNATSTLS(t *testing.T) {
	testTLS(t, []string{"tls"}, func(dir string) map[string]string {
		ports := map[string]string{}
		for _, name := range []string{"good", "expired", "named"} {
			ports["tls "+name] = natsTLS(t, dir, name, false)
		}
		ports["tls mutual"] = natsTLS(t, dir, "good", true)
		return ports
	})
}

// testTLS: over each way of TLS a session connects to a broker that proves itself, and to no other, and says why; and it proves itself where it is
// asked to.
// serve starts brokers with the certificates in dir and returns their ports by "SCHEME NAME".
func testTLS(t *testing.T, schemes []string, serve func(dir string) map[string]string) {
	dir := t.TempDir()
	ca := newAuthority(dir, "ca")
	other := newAuthority(dir, "other")
	here := []net.IP{net.IPv4(127, 0, 0, 1)}
	ca.issue("good", &x509.Certificate{IPAddresses: here})
	ca.issue("expired", &x509.Certificate{IPAddresses: here, NotAfter: time.Now().Add(-time.Minute)})
	ca.issue("named", &x509.Certificate{DNSNames: []string{"broker.example"}})
	ca.issue("client", &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	other.issue("stranger", &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})

	ports := serve(dir)

	const proves = `, certificate: "file:NAME.pem", key: "file:NAME.key"`
	for _, row := range []struct{ name, broker, tls, why string }{
		{"good", "good", `ca: "file:ca.pem"`, ""},
		{"named", "named", `ca: "file:ca.pem", server_name: broker.example`, ""},
		{"proves itself", "mutual", `ca: "file:ca.pem"` + strings.ReplaceAll(proves, "NAME", "client"), ""},
		{"another authority", "good", `ca: "file:other.pem"`, "unknown authority"},
		{"expired", "expired", `ca: "file:ca.pem"`, "expired"},
		{"another name", "named", `ca: "file:ca.pem"`, "127.0.0.1"},
		{"another server_name", "good", `ca: "file:ca.pem", server_name: broker.example`, "broker.example"},
		{"does not prove itself", "mutual", `ca: "file:ca.pem"`, "certificate required"},
		{"proves itself by another authority", "mutual", `ca: "file:ca.pem"` + strings.ReplaceAll(proves, "NAME", "stranger"), "unknown certificate authority"},
	} {
		for _, scheme := range schemes {
			t.Run(row.name+" "+scheme, func(t *testing.T) {
				kind := "mqtt"
				if scheme == "tls" {
					kind = "nats"
				}
				m := start(t, run.Options{Secrets: session.Secrets(dir)}, fmt.Sprintf("sessions:\n  - {id: s, kind: %s, url: \"%s://127.0.0.1:%s\", tls: {%s}}\n",
					kind, scheme, ports[scheme+" "+row.broker], row.tls))
				if row.why == "" {
					m.converge()
					return
				}
				var last string
				defer func() {
					if t.Failed() {
						t.Log(last)
					}
				}()
				testwait.Until(t, "it says why", func() bool {
					s := m.session("s")
					if s.Converged {
						t.Fatal("it is connected")
					}
					last = s.Detail
					return strings.Contains(s.Detail, row.why)
				})
			})
		}
	}
}

func TestNATSReadsRenewedCertificates(t *testing.T) {
	testRenewedCertificates(t, "nats", func(dir string) string { return "tls://127.0.0.1:" + natsTLS(t, dir, "good", true) })
}

// testRenewedCertificates replaces the files of a session that is connected, and then of one that
// cannot connect. serve starts a broker that requires a client certificate, and returns its URL.
func testRenewedCertificates(t *testing.T, kind string, serve func(dir string) string) {
	dir := t.TempDir()
	ca, other := newAuthority(dir, "ca"), newAuthority(dir, "other")
	ca.issue("good", &x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
	renew := func(by authority) {
		by.issue("client", &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	}
	renew(ca)
	scheme, addr, _ := strings.Cut(serve(dir), "://")
	link := testmosquitto.NewProxy(t, addr)
	m := start(t, run.Options{Secrets: session.Secrets(dir)}, fmt.Sprintf(`sessions:
  - {id: s, kind: %s, url: "%s://%s", tls: {ca: "file:ca.pem", certificate: "file:client.pem", key: "file:client.key"}}`,
		kind, scheme, link.Addr)).converge()
	renew(other)
	served := link.Served()
	link.Cut()
	testwait.Until(t, "the broker rejects the new certificate", func() bool { return link.Served() > served+2 })
	renew(ca)
	m.converge()
}
