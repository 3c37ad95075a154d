package runner

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/learned"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
	"github.com/guardyn-edge/guardyn/zone"
)

// Declared is one of a zone's own checks.
type Declared struct {
	zone.Check
	Label string // its name in the zone's settings
	// Request is nil for a DNS check.
	Request *traffic.Request
}

// DeclaredIn returns the checks of z in the order of their names, except those for a child zone,
// which may belong to another workspace.
func (n Node) DeclaredIn(view *edge.View, z *edge.Zone) (all []Declared) {
	checks := z.Config.Settings.Checks
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		d := Declared{Check: checks[name], Label: name}
		if view.ZoneFor(d.Host().String()) != z {
			continue
		}
		if d.URL != "" {
			request, err := n.RequestFor(d.URL)
			if err != nil {
				continue // no client could request it either
			}
			maps.Copy(request.Header, learned.Lines(d.RequestHeaders).Header())
			d.Request = &request
		}
		all = append(all, d)
	}
	return all
}

// RequestFor returns the node's own request for a URL.
func (n Node) RequestFor(address string) (r traffic.Request, err error) {
	u, err := url.Parse(address)
	if err != nil {
		return r, err
	}
	host, err := zone.ParseName(u.Hostname())
	if err != nil {
		return r, err
	}
	target, err := requesttarget.Parse(u.RequestURI())
	if err != nil {
		return r, err
	}
	r = traffic.Request{
		Method: http.MethodGet, Host: host.String(), Path: target.Path, Query: target.Query, RawTarget: target.Forwarded,
		ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{"User-Agent": {UserAgent}}, Peer: n.Address,
	}
	if !r.Peer.IsValid() {
		r.Peer = loopback
	}
	if u.Scheme == "https" {
		r.SNI, r.TLSVersion = r.Host, tls.VersionTLS13
	}
	return r, nil
}

// UnchangedBy reports whether the zone had the same check before a change.
func (d *Declared) UnchangedBy(c traffic.Change) bool {
	return c.Before != nil && c.Before.Config.ID == c.After.Config.ID && c.Before.Config.Settings.Checks[d.Label] == d.Check
}

// AffectedBy reports whether a change adds the check or can alter its result. Answering a question
// costs less than finding out whether its answer can differ, so every change affects a DNS check.
func (d *Declared) AffectedBy(c traffic.Change, h func() *traffic.Handling) bool {
	if d.Request == nil || !d.UnchangedBy(c) {
		return true
	}
	return h().Affects(d.Request) || (d.ResponseHeaders != "" && c.ChangesResponses())
}

// Run runs a declared check.
func (r *Runner) Run(ctx context.Context, d *Declared) Result {
	if d.Request == nil {
		return r.Answers(ctx, d.Check)
	}
	host, secure := d.Request.Host, d.Request.TLSVersion != 0
	certificate, z := r.View.Certificate(host)
	switch {
	case secure && r.NoHTTPS:
		return Result{NotRun: "the node serves no HTTPS"}
	case z != nil && z.TLS.Pending(host) && (secure || z.Config.Settings.AlwaysHTTPS):
		return Result{NotRun: "the certificate is still being issued"}
	case secure && certificate == nil:
		return Result{Failure: fmt.Errorf("%s has no certificate", host)}
	}
	return d.judge(r.once(ctx, d.Request, d.Contains))
}

func (d *Declared) judge(response *Response) Result {
	if result, missing := response.missing(); missing && (d.Status == 0 || d.Status != response.Status) {
		return result
	}
	switch status := response.Status; {
	case d.Status == 0 && status/100 != 2:
		return Result{Failure: &StatusError{status, fmt.Sprintf("%s returned %d, expected 2xx", d.URL, status)}}
	case d.Status != 0 && status != d.Status:
		return Result{Failure: &StatusError{status, fmt.Sprintf("%s returned %d, expected %d", d.URL, status, d.Status)}}
	}
	if err := d.judgeHeaders(response.Header); err != nil {
		return Result{Failure: err}
	}
	switch {
	case bytes.Contains(response.Body, []byte(d.Contains)):
		return Result{}
	case !response.Complete && len(response.Body) < traffic.MaxReplyBody:
		return Result{NotRun: "the body arrived too slowly"}
	}
	return Result{Failure: fmt.Errorf("the body of %s does not contain %q", d.URL, d.Contains)}
}

// judgeHeaders never quotes a value of the response, which may be a secret.
func (d *Declared) judgeHeaders(got http.Header) error {
	expected := learned.Lines(d.ResponseHeaders).Header()
	for _, name := range slices.Sorted(maps.Keys(expected)) {
		if got[name] == nil {
			return fmt.Errorf("the response of %s has no %s header", d.URL, name)
		}
		value := strings.ToLower(strings.Join(got[name], ", "))
		for _, text := range expected[name] {
			if !strings.Contains(value, strings.ToLower(text)) {
				return fmt.Errorf("the %s header of %s does not contain %q", name, d.URL, text)
			}
		}
	}
	return nil
}

// Answers runs a DNS check.
func (r *Runner) Answers(ctx context.Context, c zone.Check) Result {
	if r.NoDNS {
		return Result{NotRun: "the node serves no DNS"}
	}
	answer, err := r.Query(ctx, c.Name, c.Type)
	if err != nil {
		return Result{Failure: err}
	}
	records := slices.DeleteFunc(answer.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype != uint16(c.Type) })
	if len(records) == 0 {
		return Result{Failure: fmt.Errorf("%s has no %s record (%s)", c.Name, c.Type, dns.RcodeToString[answer.Rcode])}
	}
	if c.Answer == "" {
		return Result{}
	}
	want, err := asReceived(zone.Record{Name: c.Name, Type: c.Type, Content: c.Answer})
	if err != nil {
		return Result{Failure: err}
	}
	if slices.ContainsFunc(records, func(rr dns.RR) bool { return sameContent(rr, want) }) {
		return Result{}
	}
	return Result{Failure: fmt.Errorf("no %s record of %s is %s", c.Type, c.Name, c.Answer)}
}

// asReceived packs and unpacks a record, so that it has the same form as those in an answer.
func asReceived(r zone.Record) (dns.RR, error) {
	rr, err := r.RR()
	if err != nil {
		return nil, err
	}
	wire, err := (&dns.Msg{Answer: []dns.RR{rr}}).Pack()
	if err != nil {
		return nil, err
	}
	var m dns.Msg
	if err := m.Unpack(wire); err != nil || len(m.Answer) != 1 {
		return nil, errors.Join(errors.New("the expected record is invalid"), err)
	}
	return m.Answer[0], nil
}

// sameContent ignores the owner of got, which may be the target of an alias. It also ignores where a
// TXT record is split into strings, as its readers do (RFC 6376 §3.6.2.2, RFC 7208 §3.3).
func sameContent(got, want dns.RR) bool {
	a, isText := got.(*dns.TXT)
	if b, ok := want.(*dns.TXT); ok && isText {
		return strings.Join(a.Txt, "") == strings.Join(b.Txt, "")
	}
	got = dns.Copy(got)
	got.Header().Name = want.Header().Name
	return dns.IsDuplicate(got, want)
}
