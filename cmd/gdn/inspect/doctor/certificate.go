package doctor

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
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

var errHTTPSOff = errors.New("the nodes do not listen for HTTPS")

func (z *zoneRun) httpsOff() bool {
	listeners := z.nodes.Listeners
	return len(listeners) > 0 && !slices.ContainsFunc(listeners, func(l client.NodeListener) bool { return l.HTTPS != "" })
}

// awaitsCertificate reports whether the host's first certificate has yet to be issued.
func (h *host) awaitsCertificate(order *client.Certificate) bool {
	return order != nil && order.Serial == "" && h.tls.Certificate == ""
}

// checkCertificate checks what each node presents, and whether the next certificate is on its way.
func (h *host) checkCertificate(order *client.Certificate) Step {
	offered := slices.ContainsFunc(h.nearest, func(e *entrance) bool { return slices.Contains(h.schemes(e), "https") })
	behindProxy := slices.ContainsFunc(h.entrances, func(e *entrance) bool { return e.published && e.https.reachesNode })
	switch {
	case h.tls == nil && offered:
		// The handshakes below show the certificate of a proxy.
	case h.tls == nil && behindProxy:
		return Skipped.saying("the host has no certificate here; a proxy in front of the nodes serves HTTPS").optional()
	case h.tls == nil && (h.settings.AlwaysHTTPS || h.settings.HSTSIncludeSubdomains):
		return h.manage(Failed.saying("the zone requires HTTPS, but the host has no certificate"))
	case h.tls == nil && h.site != nil && h.site.Config.HTTPSOnly:
		return h.manage(Warning.saying("the site has --https-only, but no certificate, so https://%s/ fails", h.name))
	case h.tls == nil && h.redirectsToSecureSite():
		return h.manage(Warning.saying("the name redirects to an HTTPS site, but has no certificate itself, so https://%s/ fails", h.name))
	case h.tls == nil:
		return Skipped.saying("the host has no certificate, so it is served only over HTTP").optional()
	case h.isNew("tls_host", h.tlsName.String()):
		return h.publish(Failed.saying("the certificate for %s is saved, but not published", h.tlsName).fix("publish the zone"))
	case h.awaitsCertificate(order) && !offered:
		return h.judgeOrder(order, "there is no certificate yet", Failed)
	case h.httpsOff() && !offered:
		return h.askOperator(Warning.saying("%v", errHTTPSOff), "set GUARDYN_HTTPS_LISTEN on the nodes")
	}
	worst := unchecked(errNoNode)
	for i, e := range h.nearest {
		s := h.judgeHandshake(e, order)
		if !e.listed && s.Fix != "" {
			s = s.otherwise("if %s is a proxy with its own certificate, repair it there instead", h.label(e))
		}
		if i == 0 || s.Status.WorseThan(worst.Status) {
			worst = s
		}
	}
	return worst
}

// redirectsToSecureSite reports whether the host is only another name for a site that has HTTPS.
func (h *host) redirectsToSecureSite() bool {
	v, visited := h.worstVisit("/", h.nearest...)
	return visited && h.site == nil && v.last().chain != nil
}

func (h *host) judgeHandshake(e *entrance, order *client.Certificate) Step {
	probe := e.https.probe
	switch {
	case probe.chain != nil:
		return h.judgeChain(probe, order)
	case !e.https.address.IsValid():
		return h.askOperator(Warning.saying("%s does not listen for HTTPS", h.label(e)), "set GUARDYN_HTTPS_LISTEN on every node")
	case probe.stage < handshaking:
		return Skipped.saying("could not check at %s: %s", h.label(e), probe.cause())
	case order != nil && (order.State != certstate.Valid || order.Warning != ""):
		return h.judgeOrder(order, probe.cause(), Failed)
	}
	return h.askOperator(Failed.saying("at %s, %s", h.label(e), probe.cause()), "check that port 443 leads to the nodes, and that they can decrypt the private key")
}

// judgeCertificate says whether a browser accepts the certificate of a request.
func judgeCertificate(h hop) Step {
	chain := h.chain
	leaf, now := chain[0], time.Now()
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	_, untrusted := leaf.Verify(x509.VerifyOptions{Intermediates: intermediates})
	valid := fmt.Sprintf("issued by %q, valid until %s", cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String()), leaf.NotAfter.UTC().Format(time.DateOnly))
	s := OK.saying("%s", valid)
	switch {
	case leaf.VerifyHostname(h.url.Hostname()) != nil:
		s = Failed.saying("the certificate is for %s", cmp.Or(list(leaf.DNSNames, ", "), "no host name"))
	case now.After(leaf.NotAfter):
		s = Failed.saying("the certificate expired on %s", leaf.NotAfter.UTC().Format(time.DateOnly))
	case now.Before(leaf.NotBefore):
		s = Failed.saying("the certificate is not valid before %s", leaf.NotBefore.UTC().Format(time.RFC3339))
	case untrusted != nil:
		s = Warning.saying("%s, but not trusted here: the CA is private, or an intermediate certificate is missing", valid)
	}
	return s
}

// judgeChain judges a node's certificate and its renewal.
func (h *host) judgeChain(probe hop, order *client.Certificate) Step {
	s := judgeCertificate(probe)
	renewalFails := order != nil && (order.Warning != "" || (order.State != certstate.Valid && order.State != certstate.Renewing))
	expiresSoon := order == nil && h.tls != nil && time.Until(probe.chain[0].NotAfter) < expiryWarning
	switch {
	case renewalFails && s.Status == OK:
		return h.judgeOrder(order, s.Observed, Warning).optional()
	case renewalFails:
		return h.judgeOrder(order, s.Observed, s.Status)
	case expiresSoon && s.Status == OK:
		return h.manage(Warning.saying("%s, and not renewed automatically", s.Observed)).optional()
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
			fix("an operator sets GUARDYN_ACME_EMAIL on the control plane; or upload a certificate with gdn tls add").
			plainly("upload a certificate, or ask an operator to enable ACME").by(remedy.EditTLS)
	case c.Warning != "":
		return status.saying("%s", observed).fix("%s", c.Warning)
	case c.LastError != "" && c.ErrorCode != certstate.CodeWaiting:
		return status.saying("%s; the order failed: %s", observed, c.LastError).
			fix("for a private name or address, upload a certificate (see docs/guide/tls.md); otherwise remove that cause, then order again").
			by(remedy.EditTLS).run("gdn tls renew %s %s", h.zone, quote(c.Host))
	case c.State == certstate.Pending:
		status = Warning
	}
	return status.saying("%s; the order is waiting for %s", observed, cmp.Or(c.WaitingFor, "the next attempt")).
		fix("follow the order").by(remedy.ShowTLS).run("gdn tls status")
}

// manage sets the fix that replaces a missing or unusable certificate.
func (h *host) manage(s Step) Step {
	name := h.owner
	if h.tls != nil {
		name = h.tlsName
	}
	s = s.by(remedy.EditTLS)
	if !h.nodes.ManagedCertificates {
		return h.publish(s.fix("upload a valid certificate with its chain").run("gdn tls add %s %s --cert fullchain.pem --key privkey.pem", h.zone, quote(name)))
	}
	s = s.fix("use an automatic certificate, or upload a valid one with gdn tls add").plainly("use a managed certificate, or upload a valid one")
	return h.publish(s.run("gdn tls add %s %s --managed", h.zone, quote(name)))
}
