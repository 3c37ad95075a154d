package simulator

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
	"github.com/guardyn-edge/guardyn/edge/rules"
	"github.com/guardyn-edge/guardyn/edge/web"
	"github.com/guardyn-edge/guardyn/zone"
)

// Parse builds the request as rules would see it in a zone with settings s. It reports all
// validation errors together.
func Parse(t Request, z zone.Name, s *zone.Settings) (*rules.Request, error) {
	var problems []error
	bad := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	r := &rules.Request{Method: t.Method, Version: t.Version, SNI: t.SNI, TLSVersion: t.TLSVersion, Header: http.Header{}, Zone: z.String()}
	u, err := url.Parse(t.URL)
	if err != nil {
		bad("url: %w; nodes reject this target with 400", err)
	} else if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		bad("url %q is not absolute; use a URL such as https://www.%s/path?query", t.URL, z)
	} else {
		r.Scheme = u.Scheme
		if r.Host, err = zone.NormalizeHost(u.Host); err != nil {
			bad("url: %w", err)
		} else if r.Host != z.String() && !strings.HasSuffix(r.Host, "."+z.String()) {
			bad("url: host %s is not in zone %s", r.Host, z)
		}
		target, _, _ := strings.Cut(t.URL, "#")
		// Browsers send the host in lower case and without the default port.
		authority := strings.TrimSuffix(strings.ToLower(u.Host), map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
		if err = r.SetTarget(authority, target); err == nil && s.NormalizeURLs {
			err = r.ForwardNormalized()
		}
		if err != nil {
			bad("url: %w", err)
		}
	}
	switch t.Method {
	case "":
		r.Method = http.MethodGet
	case http.MethodConnect, http.MethodTrace:
		bad("method %s is not supported: nodes respond with 405", t.Method)
	default:
		if !httpguts.ValidHeaderFieldName(t.Method) {
			bad("method %q is invalid: nodes respond with 400", t.Method)
		}
	}
	peer, err := peerOf(t)
	if err != nil {
		bad("client %q is not an IP address", t.Client)
	}
	if r.Version == "" {
		r.Version = "1.1"
	}
	if r.Version != "1.0" && r.Version != "1.1" && r.Version != "2" && r.Version != "3" {
		bad("version %q is not 1.0, 1.1, 2 or 3", r.Version)
	}
	if r.Scheme == "https" {
		if r.SNI = strings.ToLower(r.SNI); r.SNI == "" {
			r.SNI = r.Host
		}
		if r.TLSVersion == "" {
			r.TLSVersion = "1.3"
		}
	} else if r.SNI != "" || r.TLSVersion != "" {
		bad("sni and tls_version need an https url")
	}
	if r.TLSVersion != "" && r.TLSVersion != "1.2" && r.TLSVersion != "1.3" {
		bad("tls_version %q is not 1.2 or 1.3", r.TLSVersion)
	}
	for name, value := range t.Headers {
		if strings.EqualFold(name, "host") {
			bad("headers: set the host in url, not in a Host header")
		}
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			bad("headers: %q: %q is not a valid header: nodes respond with 400", name, value)
		}
		key := http.CanonicalHeaderKey(name)
		if _, twice := r.Header[key]; twice {
			bad("headers: %s is given twice", name)
		}
		r.Header.Set(key, value)
	}
	received := http.Request{Method: r.Method, ProtoMajor: int(r.Version[0] - '0'), Header: r.Header}
	if received.ProtoMajor == 1 {
		received.ProtoMinor = int(r.Version[len(r.Version)-1] - '0')
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	r.Client, r.Scheme, err = web.Receive(&received, s, peer, r.Scheme)
	return r, err
}

// peerOf returns the address of the connecting client.
func peerOf(t Request) (netip.Addr, error) {
	a, err := netip.ParseAddr(cmp.Or(t.Client, "192.0.2.1"))
	return a.Unmap().WithZone(""), err
}

// contentLength returns the body size that t's headers declare, or -1 for a chunked body.
func contentLength(t Request) (n int64) {
	for name, value := range t.Headers {
		switch http.CanonicalHeaderKey(name) {
		case "Transfer-Encoding":
			return -1
		case "Content-Length":
			n, _ = http1.ParseLength(value)
		}
	}
	return n
}
