package e2e_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/testacme"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func soaking() bool { return os.Getenv("GUARDYN_TEST_SOAK") != "" }

// acmeFleet is a fleet with Pebble. A validation passes only if every node serves the challenge.
type acmeFleet struct {
	*fleet
	ca *testacme.CA
	// restarting excludes traffic and validations while a node is down.
	restarting sync.RWMutex
}

func newACMEFleet(t *testing.T, database string, nodes int, lifetime time.Duration) *acmeFleet {
	f := new(acmeFleet)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, body := range f.common(func(n *edgeNode) []string { return []string{getFrom(n.http, r.Host, r.URL.Path)} }) {
			fmt.Fprint(w, body)
		}
	}))
	t.Cleanup(front.Close)
	f.ca = testacme.Start(t, testacme.Options{HTTPPort: front.Listener.Addr().(*net.TCPAddr).Port, TXT: f.txt, Lifetime: lifetime})
	id := newIdentity(t)
	f.restarting.Lock()
	defer f.restarting.Unlock()
	f.fleet = newFleet(t, database, nodes, func(base *fleet) {
		base.identity, base.recipient, base.cohort, base.acme = id.String(), id.Recipient().String(), true, f.ca.Environ()
	})
	f.gdn("zone", "create", "example.com")
	f.gdn("pool", "set", "example.com", "default", f.file("pool.yaml", "origins: [{name: a, address: '"+f.origin+"'}]"))
	for _, name := range []string{"www", "shop"} {
		f.gdn("record", "add", "example.com", name, "A", "192.0.2.1", "--proxied")
	}
	return f
}

// common returns the values that every node returns.
func (f *acmeFleet) common(query func(*edgeNode) []string) []string {
	f.restarting.RLock()
	defer f.restarting.RUnlock()
	values := query(f.nodes[0])
	for _, n := range f.nodes[1:] {
		others := query(n)
		values = slices.DeleteFunc(values, func(v string) bool { return !slices.Contains(others, v) })
	}
	return values
}

func (f *acmeFleet) txt(name string) []string {
	return f.common(func(n *edgeNode) []string { return txtFrom(n.dns, name) })
}

func txtFrom(server, name string) (values []string) {
	if reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeTXT), server); err == nil {
		for _, rr := range reply.Answer {
			values = append(values, rr.(*dns.TXT).Txt...)
		}
	}
	return values
}

// getFrom returns a response body or an error's text. It does not follow redirects.
func getFrom(addr, host, path string) string {
	r := must(http.NewRequest(http.MethodGet, "http://"+addr+path, nil))
	r.Host = host
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

// visit requests a page over a new, verified connection and returns the certificate's serial number.
func (n *edgeNode) visit(host string, roots *x509.CertPool) (string, error) {
	r := must(http.NewRequest(http.MethodGet, "https://"+n.https, nil))
	r.Host = host
	resp, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{ServerName: host, RootCAs: roots}}).RoundTrip(r)
	if err != nil {
		return "", fmt.Errorf("%s on %s: %w", host, n.name, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s on %s: %s", host, n.name, resp.Status)
	}
	return resp.TLS.PeerCertificates[0].SerialNumber.String(), nil
}

// awaitCertificate waits until all nodes serve the same certificate from the CA, other than old.
func (f *acmeFleet) awaitCertificate(host, old string) (serial string) {
	f.t.Helper()
	f.await("a new certificate for "+host, func() error {
		for i, n := range f.nodes {
			got, err := n.visit(host, f.ca.Roots)
			if err != nil || got == old || i > 0 && got != serial {
				return fmt.Errorf("%s serves %q: %v", n.name, got, err)
			}
			serial = got
		}
		return nil
	})
	return serial
}

// traffic visits host on every node until stop is called. A failure or the return of a replaced
// certificate fails the test.
func (f *acmeFleet) traffic(host string, roots *x509.CertPool) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	var wg sync.WaitGroup
	for _, n := range f.nodes {
		wg.Go(func() {
			var seen []string
			visits := 0
			for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-tick {
				f.restarting.RLock()
				serial, err := n.visit(host, roots)
				f.restarting.RUnlock()
				if seen = slices.Compact(append(seen, serial)); err != nil || slices.Index(seen, serial) != len(seen)-1 {
					f.t.Errorf("%s served the certificates %q: %v", n.name, seen, err)
					return
				}
				visits++
			}
			f.t.Logf("%s on %s: %d handshakes, %d certificates", host, n.name, visits, len(seen))
		})
	}
	stop = func() { cancel(); wg.Wait() }
	f.t.Cleanup(stop)
	return stop
}

func (f *acmeFleet) restartEachNode() {
	f.restarting.Lock()
	defer f.restarting.Unlock()
	for _, n := range f.nodes {
		n.Kill()
		n.start()
	}
}

func (f *acmeFleet) awaitState(host, state string) {
	f.t.Helper()
	c := newClient(f.t, f.apiAddr, f.token, false)
	f.await(host+" is "+state, func() error {
		page, err := c.Certificates(f.t.Context(), true, client.PageOptions{})
		if err == nil && !slices.ContainsFunc(page.Items, func(s client.Certificate) bool { return s.Host == host && s.State == state }) {
			return fmt.Errorf("got %+v", page.Items)
		}
		return err
	})
}
