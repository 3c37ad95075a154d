package probe

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/zone"
)

// node describes the node to a runner.
func (c *Config) node() runner.Node {
	address, _ := netip.ParseAddrPort(reachable(c.HTTP)) // a name stands for loopback
	return runner.Node{Address: address.Addr(), NoDNS: c.DNS == "", NoHTTPS: c.HTTPS == ""}
}

// listeners returns a runner that reaches the live view through the node's own listeners, as a visitor
// does.
func (m *Monitor) listeners() *runner.Runner {
	return &runner.Runner{Node: m.backends.Node, View: m.c.Live(), Send: m.sendToListener, Query: m.queryListener}
}

func (m *Monitor) sendToListener(ctx context.Context, r *traffic.Request, text string) (traffic.Reply, error) {
	scheme, transport := "http", m.c.transportTo(m.c.HTTP, nil)
	if r.TLSVersion != 0 {
		view := m.c.Live()
		if want, _ := view.Certificate(r.Host); want == nil {
			return traffic.Reply{}, fmt.Errorf("%s has no certificate", r.Host)
		}
		scheme, transport = "https", m.c.transportTo(m.c.HTTPS, expectCertificate(view, r.Host))
		transport.TLSClientConfig.NextProtos = []string{"http/1.1", m.c.Traffic.ProbeToken()}
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	req, err := http.NewRequestWithContext(ctx, r.Method, scheme+"://"+r.Host+r.Target(), nil)
	if err != nil {
		return traffic.Reply{}, err
	}
	maps.Copy(req.Header, r.Header)
	req.Header.Set(traffic.ProbeHeader, m.c.Traffic.ProbeToken())
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return traffic.Reply{}, err
	}
	defer resp.Body.Close()
	// A probe waits as long as the proxy does, so text that has not arrived by then is missing.
	reply := traffic.Reply{Status: resp.StatusCode, Header: resp.Header, Complete: text != ""}
	switch {
	case text != "":
		reply.Body = readUntil(resp.Body, text)
	case strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html"): // for the assets that it names
		defer time.AfterFunc(traffic.MaxBodyTime, stop).Stop()
		reply.Body, _ = io.ReadAll(io.LimitReader(resp.Body, traffic.MaxReplyBody)) // its start is enough
	}
	return reply, nil
}

// readUntil stops at the text, because the body may be an endless stream.
func readUntil(r io.Reader, text string) (body []byte) {
	var err error
	for rest := io.LimitReader(r, traffic.MaxReplyBody); err == nil && !bytes.Contains(body, []byte(text)); {
		var chunk [4096]byte
		var n int
		n, err = rest.Read(chunk[:])
		body = append(body, chunk[:n]...)
	}
	return body
}

func (m *Monitor) queryListener(ctx context.Context, name zone.Name, qtype zone.RRType) (*dns.Msg, error) {
	q := new(dns.Msg).SetQuestion(dns.Fqdn(name.String()), uint16(qtype))
	q.RecursionDesired, q.Zero = false, true
	answer, err := network.ExchangeDNS(ctx, "udp", reachable(m.c.DNS), q)
	if err != nil || answer.Truncated {
		return network.ExchangeDNS(ctx, "tcp", reachable(m.c.DNS), q)
	}
	return answer, nil
}
