//go:build integration

package web

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testport"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
	"github.com/guardyn-edge/guardyn/zone"
)

// slowHandshakes delays the writes that start with a TLS handshake record.
type slowHandshakes struct{ io.Writer }

func (w slowHandshakes) Write(p []byte) (int, error) {
	if p[0] == 22 {
		<-time.After(2 * originclient.WatchDelay)
	}
	return w.Writer.Write(p)
}

// startRenegotiatingOrigin serves one request, for which it renegotiates to get a client
// certificate. Go's server cannot do that. The handshake outlasts the proxy's first read deadline.
func startRenegotiatingOrigin(t *testing.T, pair, clients *testcert.Pair) string {
	certFile, keyFile := pair.Write(t.TempDir(), "origin")
	caFile, _ := clients.Write(t.TempDir(), "ca")
	address := testport.Addr(t)
	cmd := testproc.Command("openssl", nil, "s_server", "-tls1_2", "-state", "-accept", address,
		"-cert", certFile, "-key", keyFile, "-CAfile", caFile)
	commands, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p := testproc.Start(t, "openssl", cmd)
	printed := func(text string) error {
		return p.Await(func() error {
			if !regexp.MustCompile(text).MatchString(p.Output.String()) {
				return fmt.Errorf("%q is missing", text)
			}
			return nil
		})
	}
	if err := printed("ACCEPT"); err != nil {
		t.Fatal(err)
	}
	return listen(t, func(client net.Conn) {
		server, err := net.Dial("tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		defer server.Close()
		go io.Copy(client, server)
		go func() {
			if printed("GET / ") == nil {
				io.WriteString(commands, "R\n")
			}
			if printed("(?s)read certificate verify.*write finished") == nil {
				io.WriteString(commands, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
			}
		}()
		io.Copy(slowHandshakes{server}, client)
	})
}

func TestIntegrationOriginRenegotiatesForClientCertificate(t *testing.T) {
	clients := testcert.New(testcert.Authority("clients"), nil)
	template := testcert.Server("client")
	template.ExtKeyUsage = nil
	pair, client := testcert.SelfSigned("www.example.com"), testcert.New(template, clients)
	start := func() *node {
		n := startNode(t)
		n.publish(site(startRenegotiatingOrigin(t, pair, clients), scheme(zone.SchemeHTTPS), mainPool(func(p *zone.Pool) {
			p.TLS = zone.OriginTLS{CA: string(pair.CertPEM), Certificate: string(client.CertPEM), SealedKey: client.SealedKey(testIdentity().Recipient())}
		})))
		return n
	}
	if got := start().get("/"); got.status != 200 {
		t.Errorf("got %+v, want 200", got)
	}
	if err := checkOrigin(t, &start().config); err != nil {
		t.Errorf("health check: %v", err)
	}
}
