package drill

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
)

// A response, other than that of a long poll, fails its visit after tooSlow. The client gives up
// after patience.
const (
	tooSlow  = 2 * time.Second
	patience = 10 * time.Second
)

// visit is one client's stay on one node. It behaves like a browser: it reuses connections, follows
// redirects, and obeys cookies and HSTS. After the first failure, its methods do nothing.
type visit struct {
	*rand.Rand
	d    *drill
	ctx  context.Context
	node *rig.Node
	err  error

	address, agent, user string
	cookies              []string
	oldTLS               bool // it supports only TLS 1.2
	timeout              time.Duration

	secureDomains []string // from HSTS with includeSubDomains
	conns         map[string]*connection
}

type connection struct {
	net.Conn
	reader *bufio.Reader
}

type response struct {
	*http.Response
	body string
	conn *connection
}

func (v *visit) require(ok bool, format string, args ...any) {
	if !ok && v.err == nil {
		v.err = fmt.Errorf(format, args...)
	}
}

func (v *visit) connect(scheme, host string) (*connection, error) {
	if c := v.conns[scheme+host]; c != nil {
		return c, nil
	}
	to := v.node.HTTPAddr()
	if scheme == "https" {
		to = v.node.HTTPSAddr()
	}
	raw, err := v.d.Net.Host(v.address).DialContext(v.ctx, "tcp", to)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(v.ctx, func() { _ = raw.Close() })
	conn := raw
	if scheme == "https" {
		config := &tls.Config{
			ServerName: host, CurvePreferences: []tls.CurveID{tls.X25519},
			InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error { return v.d.verify(host, s.PeerCertificates[0]) },
		}
		// Resumed TLS 1.2 sessions need no key exchange, which would take a third of a drill's CPU time.
		if v.oldTLS || !v.d.modernTLS {
			config.MaxVersion, config.ClientSessionCache = tls.VersionTLS12, v.d.sessions[v.node]
		}
		conn = tls.Client(raw, config)
	}
	v.conns[scheme+host] = &connection{conn, bufio.NewReader(conn)}
	return v.conns[scheme+host], nil
}

// verify checks a server's certificate. To save CPU time, it checks each signature only once.
func (d *drill) verify(host string, leaf *x509.Certificate) error {
	if _, known := d.verified.Load(string(leaf.Raw)); !known {
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: d.authority.Pool()}); err != nil {
			return err
		}
		d.verified.Store(string(leaf.Raw), true)
	}
	return leaf.VerifyHostname(host)
}

// exchange sends one request. headers alternates names and values.
func (v *visit) exchange(method, url, body string, headers []string) (*response, error) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(v.secureDomains, func(domain string) bool { return strings.HasSuffix(req.Host, "."+domain) }) {
		req.URL.Scheme = "https"
	}
	req.Header.Set("User-Agent", v.agent)
	req.Header.Set("Accept-Encoding", "gzip")
	if body != "" {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if len(v.cookies) > 0 && req.URL.Scheme == "https" {
		req.Header.Set("Cookie", strings.Join(v.cookies, "; "))
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	conn, err := v.connect(req.URL.Scheme, req.Host)
	if err != nil {
		return nil, err
	}
	v.d.sent.add(req)
	_ = conn.SetDeadline(time.Now().Add(cmp.Or(v.timeout, patience)))
	if err := req.Write(conn); err != nil {
		return nil, err
	}
	resp, err := http.ReadResponse(conn.reader, req)
	if err != nil {
		return nil, err
	}
	if resp.Close {
		delete(v.conns, req.URL.Scheme+req.Host)
	}
	for _, c := range resp.Cookies() {
		v.cookies = append(v.cookies, c.Name+"="+c.Value)
	}
	if req.URL.Scheme == "https" && strings.Contains(resp.Header.Get("Strict-Transport-Security"), "includeSubDomains") {
		v.secureDomains = append(v.secureDomains, req.Host)
	}
	content := resp.Body
	if resp.Header.Get("Content-Encoding") == "gzip" {
		if content, err = gzip.NewReader(content); err != nil {
			return nil, err
		}
	}
	data, err := io.ReadAll(content)
	return &response{resp, string(data), conn}, err
}

// fetch sends a request and follows its redirects. After a failure, it returns an empty response.
func (v *visit) fetch(method, url, body string, headers ...string) *response {
	for hops := 0; v.err == nil; hops++ {
		began := time.Now()
		resp, err := v.exchange(method, url, body, headers)
		if v.require(err == nil, "%s %s: %v", method, url, err); err != nil {
			break
		}
		v.require(time.Since(began) < cmp.Or(v.timeout, v.d.slowPageLimit, tooSlow), "%s %s took %s", method, url, time.Since(began))
		next, err := resp.Location()
		if err != nil || resp.StatusCode/100 != 3 {
			return resp
		}
		if url = next.String(); resp.StatusCode < http.StatusTemporaryRedirect {
			method, body = http.MethodGet, ""
		}
		v.require(hops < 5, "%s: too many redirects", url)
	}
	return &response{Response: new(http.Response)}
}

// load fetches a resource, which must have status 200, a content type and some text.
func (v *visit) load(method, url, body, contentType, text string, headers ...string) *response {
	resp := v.fetch(method, url, body, headers...)
	v.require(resp.StatusCode == http.StatusOK, "%s %s: status %d", method, url, resp.StatusCode)
	v.require(resp.Header.Get("Content-Type") == contentType, "%s: type %s", url, resp.Header.Get("Content-Type"))
	v.require(strings.Contains(resp.body, text), "%s: the response lacks %q", url, text)
	return resp
}

// open loads a document that needs its own scripts.
func (v *visit) open(url, text string, headers ...string) *response {
	resp := v.load(http.MethodGet, url, "", typeHTML, text, append(headers, "Accept", "text/html,*/*;q=0.8")...)
	v.require(allowsOwnScripts(resp.Header.Get("Content-Security-Policy")), "%s: the policy blocks its scripts", url)
	v.require(!strings.HasPrefix(resp.Header.Get("Content-Disposition"), "attachment"), "%s: downloaded instead of shown", url)
	return resp
}

func allowsOwnScripts(policy string) bool {
	for _, name := range []string{"script-src", "default-src"} {
		for directive := range strings.SplitSeq(policy, ";") {
			if words := strings.Fields(directive); len(words) > 0 && words[0] == name {
				return slices.Contains(words, "'self'") || slices.Contains(words, "*")
			}
		}
	}
	return true
}

// call requests a path of the API, whose response must be for this user and URL.
func (v *visit) call(base, uri string, headers ...string) *response {
	if base == apiURL && v.user != "" {
		headers = append(headers, "Authorization", "Bearer "+v.user)
	}
	return v.load(http.MethodGet, base+uri, "", typeJSON, fmt.Sprintf("%q", v.user+" "+uri), append(headers, "Accept", typeJSON)...)
}

func (v *visit) requireCORS(resp *response) {
	allowed := resp.Header.Get("Access-Control-Allow-Origin")
	v.require(allowed == appURL || allowed == "*", "CORS allows %q", allowed)
}

// resolve sends a query. A record of the answer or referral must contain the text.
func (v *visit) resolve(name string, qtype uint16, text string) {
	ctx := network.NewContext(v.ctx, v.d.Net.Host(v.address))
	m, err := network.ExchangeDNS(ctx, "tcp", v.node.DNSAddr(), new(dns.Msg).SetQuestion(dns.Fqdn(name), qtype))
	if v.require(err == nil, "%s: %v", name, err); err != nil {
		return
	}
	records := m.Answer
	if !m.Authoritative {
		records = m.Ns
	}
	v.require(slices.ContainsFunc(records, func(rr dns.RR) bool { return strings.Contains(rr.String(), text) }),
		"%s %s: got %v, want %q", name, dns.TypeToString[qtype], records, text)
}
