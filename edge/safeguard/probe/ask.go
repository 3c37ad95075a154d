package probe

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/http/proxyheader"
	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
)

// reachable converts a listen address to a dial address, replacing an unspecified host with
// loopback.
func reachable(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if host == "" {
		host = "::"
	}
	if a, err := netip.ParseAddr(host); err == nil && a.IsUnspecified() {
		host = "127.0.0.1"
		if a.Is6() {
			// A socket on [::] accepts both families, but the host may have only one.
			host = localhost.Addr().String()
		}
	}
	return net.JoinHostPort(host, port)
}

// askZone queries the node for a zone's SOA and checks that it matches the live view. It falls back
// to TCP, because a UDP answer may be lost or rate limited.
func (p *client) askZone(ctx context.Context, apex string) error {
	view := p.c.Live()
	if view == nil {
		return errNoView
	}
	if p.c.DNS == "" {
		return nil // this node serves no DNS
	}
	var errs [2]error
	for i, protocol := range []string{"udp", "tcp"} {
		one, cancel := context.WithTimeout(ctx, timeout/2)
		errs[i] = p.askSOA(one, protocol, apex, view)
		cancel()
		if errs[i] == nil {
			return nil
		}
	}
	if now := p.c.Live(); now != nil && now != view {
		return nil // the view changed; defer to the next check
	}
	return fmt.Errorf("zone %s: %w, %w", apex, errs[0], errs[1])
}

var errNoView = errors.New("the node has no live configuration")

func (p *client) askSOA(ctx context.Context, protocol, apex string, view *edge.View) error {
	wire, _ := rrset.AppendWire(nil, apex)
	state := p.c.State.Get(string(wire))
	q := new(dns.Msg).SetQuestion(dns.Fqdn(apex), dns.TypeSOA)
	q.RecursionDesired, q.Zero = false, true // the Z bit excludes the query from traffic evidence
	answer, err := network.ExchangeDNS(ctx, protocol, reachable(p.c.DNS), q)
	switch {
	case err != nil:
		return fmt.Errorf("SOA query over %s: %w", protocol, err)
	case answer.Rcode != dns.RcodeSuccess || !answer.Authoritative || len(answer.Answer) != 1:
		return fmt.Errorf("SOA query over %s returned %s with %d records, authoritative %t; "+
			"expected an authoritative NOERROR answer with one record",
			protocol, dns.RcodeToString[answer.Rcode], len(answer.Answer), answer.Authoritative)
	}
	soa, ok := answer.Answer[0].(*dns.SOA)
	// A new state changes the serial, possibly after the answer was made.
	if serial := view.SerialOf(state); !ok || soa.Serial != serial && p.c.State.Get(string(wire)) == state {
		return fmt.Errorf("SOA query over %s returned %s, expected serial %d", protocol, answer.Answer[0], serial)
	}
	return nil
}

// expectCertificate compares against the published certificate instead of verifying the chain. The
// snapshot build checks its dates and names.
func expectCertificate(view *edge.View, host string) *tls.Config {
	before, _ := view.Certificate(host)
	return &tls.Config{
		InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			matches := func(h *edge.TLSHost) bool { return h != nil && h.Leaf().Equal(state.PeerCertificates[0]) }
			// A managed certificate can be renewed during the handshake.
			if after, _ := view.Certificate(host); !matches(before) && !matches(after) {
				return errors.New("the node's certificate does not match the published certificate")
			}
			return nil
		},
	}
}

// transportTo returns a transport that sends every request to one of the node's listeners.
func (c *Config) transportTo(address string, config *tls.Config) *http.Transport {
	return &http.Transport{
		DisableKeepAlives: true, DisableCompression: true, TLSClientConfig: config,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := network.Dial(ctx, network.FromContext(ctx), new(net.Dialer), "tcp", reachable(address))
			if err == nil && proxyheader.Required(c.ProxyProtocolFrom, conn.LocalAddr()) {
				_, _ = io.WriteString(conn, proxyheader.Local) // the request reports a broken connection
			}
			return conn, err
		},
	}
}
