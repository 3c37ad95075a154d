package controlhost

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/zone"
)

// certificateSource provides the API's certificate, which is nil until the first one is issued.
type certificateSource interface {
	Certificate() *tls.Certificate
	Run(context.Context)
}

// checkAPIHost validates and normalises APIHost.
func (c ControlConfig) checkAPIHost() (string, error) {
	name, err := zone.ParseName(c.APIHost)
	switch {
	case c.APIHost == "":
		return "", nil
	case err != nil || strings.ContainsAny(name.String(), "*_/"):
		return "", fmt.Errorf("GUARDYN_API_HOST must be a host name without a scheme or port, such as control.example.com, got %q", c.APIHost)
	case c.TLSCert != "":
		return "", errors.New("GUARDYN_API_HOST and GUARDYN_TLS_CERT both provide the API's certificate; clear one of them")
	case !c.ACME.Enabled():
		return "", errors.New("GUARDYN_API_HOST needs automatic certificates; set GUARDYN_ACME_EMAIL or GUARDYN_ACME_DIRECTORY")
	}
	return name.String(), nil
}

// setUpTLS gives the API server its certificate, if it has one.
func (c *Control) setUpTLS(ctx context.Context, reg *prometheus.Registry) (err error) {
	switch {
	case c.cfg.TLSCert != "":
		c.certificate, err = certfile.NewWatcher(c.cfg.TLSCert, c.cfg.TLSKey, c.cfg.Logger)
	case c.cfg.APIHost != "":
		c.certificate = c.issuer.API()
		_, err = c.issuer.API().Load(ctx)
	default:
		return nil
	}
	if err != nil {
		return fmt.Errorf("load API certificate: %w", err)
	}
	c.server.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		if current := c.certificate.Certificate(); current != nil {
			return current, nil
		}
		return nil, fmt.Errorf("the certificate of %s is not issued yet", c.cfg.APIHost)
	}}
	return reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "guardyn_api_certificate_expires_seconds", Help: "Expiry of the API's certificate as a Unix time, or 0 " +
			"before it is issued. Absent with plain HTTP.",
	}, func() float64 {
		if current := c.certificate.Certificate(); current != nil {
			return float64(current.Leaf.NotAfter.Unix())
		}
		return 0
	}))
}

// HTTPChallenge returns the response to the CA's request for APIHost, or "" for any other request.
func (c *Control) HTTPChallenge(ctx context.Context, host, path string) string {
	if c.cfg.APIHost == "" {
		return ""
	}
	return c.issuer.API().HTTPChallenge(ctx, host, path)
}

// ChallengesServed reports that the CA can reach HTTPChallenge. No order for APIHost is placed before.
func (c *Control) ChallengesServed() {
	if c.cfg.APIHost != "" {
		c.issuer.API().StartOrders()
	}
}

func (c *Control) startChallenges() (err error) {
	if c.cfg.APIHost == "" || c.cfg.ChallengeListen == "" {
		return nil
	}
	c.challenges, err = c.startSideServer("challenges", c.cfg.ChallengeListen, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _ := zone.NormalizeHost(r.Host) // an invalid host matches nothing
		if response := c.HTTPChallenge(r.Context(), host, r.URL.Path); response != "" {
			w.Header().Set("Content-Type", "text/plain")
			_, _ = io.WriteString(w, response)
			return
		}
		http.NotFound(w, r)
	}))
	if err != nil {
		return fmt.Errorf("%w; the CA validates GUARDYN_API_HOST on port 80, so free it or forward it to GUARDYN_API_CHALLENGE_LISTEN", err)
	}
	c.ChallengesServed()
	return nil
}

// URL returns the URL of the API's listener. Its host is a name in the certificate, if there is one.
func (c *Control) URL() string {
	addr := c.listener.Addr().(*net.TCPAddr)
	scheme, host := "http://", addr.IP.String()
	if addr.IP.IsUnspecified() {
		host = "localhost"
	}
	if c.certificate != nil {
		scheme, host = "https://", cmp.Or(c.cfg.APIHost, certifiedHost(c.certificate.Certificate(), host))
	}
	return scheme + net.JoinHostPort(host, strconv.Itoa(addr.Port))
}

// certifiedHost returns preferred, unless cert, which may be nil, is valid only for another host.
func certifiedHost(cert *tls.Certificate, preferred string) string {
	if cert == nil || cert.Leaf.VerifyHostname(preferred) == nil {
		return preferred
	}
	for _, name := range cert.Leaf.DNSNames {
		if !strings.HasPrefix(name, "*") {
			return name
		}
	}
	if ips := cert.Leaf.IPAddresses; len(ips) > 0 {
		return ips[0].String()
	}
	return preferred
}
