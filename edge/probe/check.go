package probe

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxCheckedBody is the part of a response body that is searched for a check's text.
const maxCheckedBody = 64 << 10

// fetch requests target from the node itself, and reports whether the body contains text.
func (m *Monitor) fetch(ctx context.Context, target *url.URL, text string) (resp *http.Response, found bool, err error) {
	transport := m.c.transportTo(m.c.HTTP, nil)
	if target.Scheme == "https" {
		view := m.c.Live()
		if want, _ := view.Certificate(target.Host); want == nil {
			return nil, false, fmt.Errorf("%s has no certificate", target.Host)
		}
		transport = m.c.transportTo(m.c.HTTPS, expectCertificate(view, target.Host))
		transport.TLSClientConfig.NextProtos = []string{"http/1.1", m.c.Traffic.ProbeToken()}
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return nil, false, err
	}
	req.Header.Set("User-Agent", userAgent)
	req.Header.Set(traffic.ProbeHeader, m.c.Traffic.ProbeToken())
	if resp, err = transport.RoundTrip(req); err != nil {
		return nil, false, err
	}
	defer resp.Body.Close()
	// Stop at the text, because the body may be an endless stream.
	var body []byte
	for rest := io.LimitReader(resp.Body, maxCheckedBody); err == nil && !bytes.Contains(body, []byte(text)); {
		var chunk [4096]byte
		var n int
		n, err = rest.Read(chunk[:])
		body = append(body, chunk[:n]...)
	}
	return resp, bytes.Contains(body, []byte(text)), nil
}

// runCheck runs a check from a zone's settings against the node.
func (m *Monitor) runCheck(ctx context.Context, label string, c zone.Check) error {
	run := m.checkDNS
	if c.URL != "" {
		run = m.checkURL
	}
	if err := run(ctx, c); err != nil {
		return fmt.Errorf("%s: %w", label, err)
	}
	return nil
}

func (m *Monitor) checkURL(ctx context.Context, c zone.Check) error {
	target, err := url.Parse(c.URL)
	if err != nil {
		return err
	}
	if target.Host = c.Host().String(); target.Scheme == "https" && m.c.HTTPS == "" {
		return nil // this node serves no HTTPS
	}
	if z := m.c.Live().Host(target.Host); z != nil && z.TLS.Pending(target.Host) && (target.Scheme == "https" || z.Config.Settings.AlwaysHTTPS) {
		return nil // the response depends on a certificate that is still being issued
	}
	switch resp, found, err := m.fetch(ctx, target, c.Contains); {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusTooManyRequests && c.Status != resp.StatusCode:
		// Any client can make an origin limit the node's address.
	case c.Status == 0 && resp.StatusCode/100 != 2:
		return &statusError{resp.StatusCode, fmt.Sprintf("%s returned %d, expected 2xx", c.URL, resp.StatusCode)}
	case c.Status != 0 && resp.StatusCode != c.Status:
		return &statusError{resp.StatusCode, fmt.Sprintf("%s returned %d, expected %d", c.URL, resp.StatusCode, c.Status)}
	case !found:
		return fmt.Errorf("the body of %s does not contain %q", c.URL, c.Contains)
	}
	return nil
}

func (m *Monitor) checkDNS(ctx context.Context, c zone.Check) error {
	if m.c.DNS == "" {
		return nil // this node serves no DNS
	}
	q := new(dns.Msg).SetQuestion(dns.Fqdn(c.Name.String()), uint16(c.Type))
	q.RecursionDesired, q.Zero = false, true
	answer, err := network.ExchangeDNS(ctx, "udp", reachable(m.c.DNS), q)
	if err != nil || answer.Truncated {
		answer, err = network.ExchangeDNS(ctx, "tcp", reachable(m.c.DNS), q)
	}
	if err != nil {
		return err
	}
	records := slices.DeleteFunc(answer.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype != uint16(c.Type) })
	if len(records) == 0 {
		return fmt.Errorf("%s has no %s record (%s)", c.Name, c.Type, dns.RcodeToString[answer.Rcode])
	}
	if c.Answer == "" {
		return nil
	}
	want, err := zone.Record{Name: c.Name, Type: c.Type, Content: c.Answer}.RR()
	if err != nil {
		return err
	}
	// Pack and unpack the expected record, so that it has the same form as the received records.
	wire, err := (&dns.Msg{Answer: []dns.RR{want}}).Pack()
	if err == nil {
		err = q.Unpack(wire)
	}
	if err != nil {
		return err
	}
	for _, rr := range records {
		if rr.Header().Name = want.Header().Name; dns.IsDuplicate(rr, q.Answer[0]) {
			return nil
		}
	}
	return fmt.Errorf("no %s record of %s is %s", c.Type, c.Name, c.Answer)
}
