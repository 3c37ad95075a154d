// Package testacme runs Pebble, the test CA of Let's Encrypt, inside a test. Pebble resolves names
// only through this package, which maps every name to a loopback address, so no traffic leaves the machine.
package testacme

import (
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"
	"github.com/miekg/dns"
)

// Path prefixes of Pebble's endpoints, for [CA.Requests] and [CA.Intercept].
const (
	All         = "/"
	NewOrder    = "/order-plz"
	Challenge   = "/chalZ/"
	Finalize    = "/finalize-order/"
	Certificate = "/certZ/"
	RenewalInfo = "/draft-ietf-acme-ari-03/renewalInfo/"
)

// Options configures a CA.
type Options struct {
	// HTTPPort is the port on 127.0.0.1 that receives HTTP-01 requests.
	HTTPPort int
	// TXT returns the records of a fully qualified name for DNS-01. It may be nil.
	TXT func(name string) []string
	// Lifetime is the validity period of certificates. The default is 90 days.
	Lifetime time.Duration
	// EABKeyID and EABKey, if set, are required as external account binding.
	EABKeyID, EABKey string
	// Unreliable makes the CA reject 15% of nonces and reuse half of the authorizations.
	Unreliable bool
}

// CA is a running Pebble.
type CA struct {
	Directory string            // URL
	CAFile    string            // PEM root of the directory's own certificate
	Transport http.RoundTripper // trusts that root
	Roots     *x509.CertPool    // verifies issued certificates
	RootFile  string            // the same root in PEM
	Resolver  netip.AddrPort    // the DNS server that Pebble uses

	mu         sync.Mutex
	address    netip.Addr
	paths      []string
	prefix     string
	substitute http.HandlerFunc
}

// environment guards the variables that Pebble's constructors read.
var environment sync.Mutex

// Start runs a CA until the test ends.
func Start(t testing.TB, o Options) *CA {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal("start Pebble: ", err)
		}
	}
	environment.Lock()
	defer environment.Unlock()
	nonces, reuse := "0", "0"
	if o.Unreliable {
		nonces, reuse = "15", "50"
	}
	for name, value := range map[string]string{"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": nonces, "PEBBLE_AUTHZREUSE": reuse} {
		check(os.Setenv(name, value))
	}
	logger, store := log.New(io.Discard, "", 0), db.NewMemoryStore()
	if o.EABKeyID != "" {
		check(store.AddExternalAccountKeyByID(o.EABKeyID, o.EABKey))
	}
	signer := ca.New(logger, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: uint64(o.Lifetime.Seconds())}})
	c := &CA{CAFile: filepath.Join(t.TempDir(), "acme.pem"), Roots: x509.NewCertPool(), address: netip.MustParseAddr("127.0.0.1")}
	check(c.startResolver(t, o.TXT))
	validator := va.New(logger, o.HTTPPort, 0, false, c.Resolver.String(), store)
	// Pebble has no setting for this. Its default of 2 s fails validations on a busy machine.
	resolver := (*dns.Client)(reflect.ValueOf(validator).Elem().FieldByName("dnsClient").UnsafePointer())
	resolver.Timeout = time.Minute
	frontEnd := wfe.New(logger, store, validator, signer, []string{"ca.test"}, false, o.EABKeyID != "", 0, 0)
	if !o.Unreliable {
		// Set to 0%, Pebble still reuses one authorization in 100, and it rejects a negative setting.
		*(*int)(reflect.ValueOf(&frontEnd).Elem().FieldByName("authzReusePercent").Addr().UnsafePointer()) = -1
	}
	// A new order locks Pebble's store and then its authorizations. Other requests use the opposite order,
	// so they can deadlock with it.
	var placing sync.RWMutex
	handler := frontEnd.Handler()
	pebble := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == NewOrder {
			placing.Lock()
			defer placing.Unlock()
		} else {
			placing.RLock()
			defer placing.RUnlock()
		}
		handler.ServeHTTP(w, r)
	})

	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.route(r.URL.Path, pebble).ServeHTTP(w, r)
	}))
	server.Config.ErrorLog = logger
	server.StartTLS()
	t.Cleanup(server.Close)
	c.Directory, c.Transport = server.URL+wfe.DirectoryPath, server.Client().Transport
	c.Roots.AddCert(signer.GetRootCert(0).Cert)
	c.RootFile = filepath.Join(filepath.Dir(c.CAFile), "root.pem")
	check(os.WriteFile(c.RootFile, signer.GetRootCert(0).PEM(), 0o600))
	check(os.WriteFile(c.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return c
}

func (c *CA) route(path string, pebble http.Handler) http.Handler {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paths = append(c.paths, path)
	if c.substitute != nil && strings.HasPrefix(path, c.prefix) {
		return c.substitute
	}
	return pebble
}

// Environ returns the variables that make a control plane use this CA and its resolver.
func (c *CA) Environ() []string {
	return []string{"GUARDYN_ACME_DIRECTORY=" + c.Directory, "GUARDYN_ACME_CA_FILE=" + c.CAFile, "GUARDYN_ALIAS_RESOLVERS=" + c.Resolver.String()}
}

// Intercept sends requests under prefix to h. Each call replaces the last, and nil restores Pebble.
func (c *CA) Intercept(prefix string, h http.HandlerFunc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.prefix, c.substitute = prefix, h
}

// Stall makes requests under prefix wait until the client disconnects. The returned channel is closed
// when the first one arrives.
func (c *CA) Stall(prefix string) <-chan struct{} {
	arrived := make(chan struct{})
	signal := sync.OnceFunc(func() { close(arrived) })
	c.Intercept(prefix, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		signal()
		<-r.Context().Done()
	})
	return arrived
}

// Requests counts the requests under prefix so far, including intercepted ones.
func (c *CA) Requests(prefix string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, path := range c.paths {
		if strings.HasPrefix(path, prefix) {
			n++
		}
	}
	return n
}

// Resolve makes every name resolve to a, which must be an IPv4 loopback address.
func (c *CA) Resolve(a netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.address = a
}

func (c *CA) startResolver(t testing.TB, txt func(string) []string) error {
	listener, conn, err := listenTwice()
	if err != nil {
		return err
	}
	c.Resolver = netip.MustParseAddrPort(listener.Addr().String())
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply, q := new(dns.Msg).SetReply(query), query.Question[0]
		reply.RecursionAvailable = true
		header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET}
		switch {
		case q.Qtype == dns.TypeA:
			c.mu.Lock()
			reply.Answer = []dns.RR{&dns.A{Hdr: header, A: c.address.AsSlice()}}
			c.mu.Unlock()
		case q.Qtype == dns.TypeTXT && txt != nil:
			for _, value := range txt(q.Name) {
				reply.Answer = append(reply.Answer, &dns.TXT{Hdr: header, Txt: []string{value}})
			}
		}
		_ = w.WriteMsg(reply)
	})
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_, _ = listener.Close(), conn.Close()
		serving.Wait()
	})
	for _, server := range []*dns.Server{{Listener: listener, Handler: handler}, {PacketConn: conn, Handler: handler}} {
		serving.Go(func() { _ = server.ActivateAndServe() })
	}
	return nil
}

// listenTwice finds a port that is free for both TCP, which Pebble uses, and UDP.
func listenTwice() (listener net.Listener, conn net.PacketConn, err error) {
	for range 100 {
		if listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			break
		}
		if conn, err = net.ListenPacket("udp", listener.Addr().String()); err == nil {
			break
		}
		_ = listener.Close()
	}
	return listener, conn, err
}
