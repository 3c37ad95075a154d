package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/controlplane/certstate"
)

// expiryWarning is how long before its expiry an uploaded certificate gets a warning.
const expiryWarning = 14 * 24 * time.Hour

// order returns the status of the host's managed certificate, or nil if none is published.
func (h *host) order(ctx context.Context) (*client.Certificate, error) {
	if h.tls == nil || !h.tls.Managed {
		return nil, nil
	}
	for c, err := range client.All(ctx, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Certificate], error) {
		return h.API.ZoneCertificates(ctx, h.zone.String(), o)
	}) {
		if err != nil {
			return nil, err
		}
		if c.Host == h.tlsName.String() {
			return &c, nil
		}
	}
	return nil, nil
}

// checkCertificate checks what a handshake presents, and whether the next certificate is on its way.
// secure reports whether the handshake succeeded.
func (h *host) checkCertificate(ctx context.Context, order *client.Certificate) (_ Step, secure bool) {
	switch {
	case h.tls == nil && (h.settings.AlwaysHTTPS || h.settings.HSTSIncludeSubdomains):
		return h.manage(Failed.saying("the zone requires HTTPS, but the host has no certificate")), false
	case h.tls == nil:
		return Skipped.saying("the host has no certificate, so it is served only over HTTP"), false
	case h.isNew("tls_host", h.tlsName.String()):
		return h.publish(Failed.saying("the certificate for %s is saved, but not published", h.tlsName).fix("publish the zone")), false
	}
	chain, err := h.handshake(ctx)
	if err == nil {
		return h.judgeChain(chain, order), true
	}
	unreachable, isUnreachable := errors.AsType[*connectError](err)
	switch {
	case ctx.Err() != nil:
		return unchecked(ctx.Err()), false
	case order != nil && order.Serial == "" && h.tls.Certificate == "":
		return h.judgeOrder(order, "there is no certificate yet", Failed), false
	case errors.Is(err, errHTTPSOff):
		return h.askOperator(Warning.saying("%v", err), "set GUARDYN_HTTPS_LISTEN on the nodes"), false
	case isUnreachable:
		return unreachable.step(), false
	case order != nil && (order.State != certstate.Valid || order.Warning != ""):
		return h.judgeOrder(order, fmt.Sprintf("the TLS handshake failed (%v)", err), Failed), false
	}
	return h.askOperator(Failed.saying("the TLS handshake failed: %v", err), "check that the nodes can decrypt the private key"), false
}

func (h *host) handshake(ctx context.Context) ([]*x509.Certificate, error) {
	conn, err := h.connect(ctx, true)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	secure := tls.Client(conn, unverified(h.name.String()))
	err = secure.HandshakeContext(ctx)
	return secure.ConnectionState().PeerCertificates, err
}

// unverified accepts any certificate, so that judgeChain can say what is wrong with it. No request
// carries credentials.
func unverified(name string) *tls.Config {
	return &tls.Config{ServerName: name, InsecureSkipVerify: true}
}

func (h *host) judgeChain(chain []*x509.Certificate, order *client.Certificate) Step {
	leaf, now := chain[0], time.Now()
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, untrusted := leaf.Verify(x509.VerifyOptions{Intermediates: intermediates})
	valid := fmt.Sprintf("issued by %q, valid until %s", cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String()), leaf.NotAfter.UTC().Format(time.DateOnly))
	s := OK.saying("%s", valid)
	switch {
	case leaf.VerifyHostname(h.name.String()) != nil:
		s = Failed.saying("the certificate is for %s", list(leaf.DNSNames, ", "))
	case now.After(leaf.NotAfter):
		s = Failed.saying("the certificate expired on %s", leaf.NotAfter.UTC().Format(time.DateOnly))
	case now.Before(leaf.NotBefore):
		s = Failed.saying("the certificate is not valid before %s", leaf.NotBefore.UTC().Format(time.RFC3339))
	case untrusted != nil:
		s = Warning.saying("%s, but not trusted here: the CA is private, or an intermediate certificate is missing", valid)
	case order == nil && leaf.NotAfter.Sub(now) < expiryWarning:
		s = Warning.saying("%s, and not renewed automatically", valid)
	}
	switch {
	case order != nil && (order.Warning != "" || order.State != certstate.Valid && order.State != certstate.Renewing):
		if s.Status == OK {
			s.Status = Warning
		}
		return h.judgeOrder(order, s.Observed, s.Status)
	case s.Status == OK:
		return s
	case order != nil:
		return s.fix("check that GUARDYN_ACME_DIRECTORY names a CA that visitors trust, and this machine's clock")
	}
	return h.manage(s)
}

// judgeOrder explains why a managed certificate is missing or overdue. A fault has the given status.
func (h *host) judgeOrder(c *client.Certificate, observed string, status Status) Step {
	switch {
	case c.State == certstate.Disabled:
		if c.Serial == "" && h.tls.Certificate == "" && !h.settings.AlwaysHTTPS {
			status = Warning // the site works over HTTP, as in gdn dev
		}
		return status.saying("%s; ACME is not enabled", observed).
			fix("an operator sets GUARDYN_ACME_EMAIL on the control plane; or upload a certificate with gdn tls add")
	case c.Warning != "":
		return status.saying("%s", observed).fix("%s", c.Warning)
	case c.LastError != "" && c.ErrorCode != certstate.CodeWaiting:
		return status.saying("%s; the order failed: %s", observed, c.LastError).
			fix("remove that cause, then order again").run("gdn tls renew %s %s", h.zone, quote(c.Host))
	case c.State == certstate.Pending:
		status = Warning
	}
	return status.saying("%s; the order is waiting for %s", observed, cmp.Or(c.WaitingFor, "the next attempt")).
		fix("follow the order").run("gdn tls status")
}

// manage sets the fix that replaces a missing or unusable certificate.
func (h *host) manage(s Step) Step {
	name := h.owner
	if h.tls != nil {
		name = h.tlsName
	}
	if !h.nodes.ManagedCertificates {
		return h.publish(s.fix("upload a valid certificate with its chain").run("gdn tls add %s %s --cert fullchain.pem --key privkey.pem", h.zone, quote(name)))
	}
	return h.publish(s.fix("use an automatic certificate, or upload a valid one with gdn tls add").run("gdn tls add %s %s --managed", h.zone, quote(name)))
}
