package doctor_test

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
)

// otherAddress belongs to a server that is not a node.
const otherAddress = "198.51.100.20"

// listen opens a port on the simulated network, in place of any earlier listener.
func (s *site) listen(address string) net.Listener {
	if earlier := s.listeners[address]; earlier != nil {
		_ = earlier.Close()
	}
	l, err := s.Net.Host(netip.MustParseAddrPort(address).Addr().String()).Listen(address)
	s.Must(l, err)
	s.listeners[address] = l
	s.t.Cleanup(func() { _ = l.Close() })
	return l
}

// forward relays the connections to one address to another, as a router does.
func (s *site) forward(from, to string) {
	l := s.listen(from)
	relay := func(dst, src net.Conn) {
		_, _ = io.Copy(dst, src)
		_ = dst.Close()
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := s.Local.DialContext(s.t.Context(), "tcp", to)
			if err != nil {
				_ = client.Close()
				continue
			}
			go relay(client, server)
			go relay(server, client)
		}
	}()
}

// route forwards ports 80 and 443 of an IP address to a node.
func (s *site) route(ip string, n *rig.Node) {
	s.forward(net.JoinHostPort(ip, "80"), n.HTTPAddr())
	s.forward(net.JoinHostPort(ip, "443"), n.HTTPSAddr())
}

// serveOther serves HTTP and HTTPS at otherAddress, with a trusted certificate for a name.
func (s *site) serveOther(certified string, handler http.Handler) {
	pair := testcert.New(testcert.Server(certified), authority)
	certificate, err := tls.X509KeyPair(pair.CertPEM, pair.KeyPEM)
	s.Must(certificate, err)
	server := &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}
	secure := tls.NewListener(s.listen(otherAddress+":443"), &tls.Config{Certificates: []tls.Certificate{certificate}})
	for _, l := range []net.Listener{s.listen(otherAddress + ":80"), secure} {
		go func() { _ = server.Serve(l) }()
	}
	s.t.Cleanup(func() { _ = server.Close() })
}

// otherSite runs a site that the nodes do not serve.
func (s *site) otherSite(name, certified string) {
	s.dns.add(name + ". A " + otherAddress)
	s.serveOther(certified, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "It works!") }))
}

// proxy returns a reverse proxy that connects from otherAddress to the node over plain HTTP.
func (s *site) proxy() http.Handler {
	return &httputil.ReverseProxy{
		Transport: network.Transport(s.Net.Host(otherAddress)),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", s.Nodes[0].HTTPAddr()
			r.SetXForwarded()
		},
	}
}

// certify saves a trusted certificate for a name, in place of its managed one.
func (s *site) certify(name string) {
	s.gdn("tls rm example.com " + name)
	s.issue(testcert.Server(name))
	s.gdn("tls add example.com " + name + " --cert fullchain.pem --key privkey.pem")
}
