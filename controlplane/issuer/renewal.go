package issuer

import (
	"context"
	"crypto/x509"
	"errors"
	"math/big"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

// defaultCheckInterval separates ARI queries if the CA sets no Retry-After.
const defaultCheckInterval = 6 * time.Hour

// shortLifetime is the one below which Let's Encrypt recommends a renewal after half of it.
const shortLifetime = 10 * 24 * time.Hour

// ariSubject returns the fields that identify a certificate in ARI (RFC 9773 §4.1).
func ariSubject(c *certstate.Issued) *x509.Certificate {
	return &x509.Certificate{SerialNumber: new(big.Int).SetBytes(c.Serial), AuthorityKeyId: c.AuthorityKeyID}
}

func (a *attempt) checkRenewalInfo(ctx context.Context) {
	info, err := a.ca.GetRenewalInfo(ctx, ariSubject(&a.host.Issued))
	if err != nil && !errors.Is(err, acme.ErrUnsupported) {
		a.cfg.Logger.Warn("could not fetch renewal information; the schedule is unchanged", "host", a.host.Name, "error", err)
	}
	if !a.last.retryAfter.IsZero() {
		info.RetryAfter = &a.last.retryAfter
	}
	c := &a.host.Issued
	before := c.Explanation
	if scheduleRenewal(c, &info, a.cfg.Now()); c.Explanation != before && c.Explanation != "" {
		a.cfg.Logger.Warn("the CA has explained its renewal window", "host", a.host.Name, "renew_at", c.RenewAt, "explanation", c.Explanation)
	}
}

// scheduleRenewal sets the renewal time to two thirds of the lifetime, to half of a short one, or to
// a random time in the CA's window. A quarter always remains for retries. info may be nil or empty.
func scheduleRenewal(c *certstate.Issued, info *acme.RenewalInfo, now time.Time) {
	if c.RenewAt.IsZero() {
		c.RenewAt = c.NotAfter.Add(-c.Lifetime() / 3)
		if c.Lifetime() < shortLifetime {
			c.RenewAt = c.NotAfter.Add(-c.Lifetime() / 2)
		}
	}
	c.CheckAt = now.Add(defaultCheckInterval)
	if info != nil && info.RetryAfter != nil {
		c.CheckAt = now.Add(min(max(info.RetryAfter.Sub(now), time.Minute), 24*time.Hour))
	}
	// A backdated certificate, or a window that is always in the past, must not cause an order loop.
	earliest := c.At.Add(min(c.NotAfter.Sub(c.At)/3, time.Hour))
	if c.WindowStart.After(earliest) {
		earliest = c.At // the CA may bring forward a window that it once put in the future
	}
	if info != nil && info.HasWindow() {
		c.Explanation = safetext.OneLine(info.ExplanationURL, maxErrorText)
		if w := info.SuggestedWindow; !w.Start.Equal(c.WindowStart) || !w.End.Equal(c.WindowEnd) {
			c.WindowStart, c.WindowEnd, c.RenewAt = w.Start, w.End, info.SelectedTime
		}
	}
	if latest := c.NotAfter.Add(-c.Lifetime() / 4); c.RenewAt.After(latest) {
		c.RenewAt = latest
	}
	if c.RenewAt.Before(earliest) {
		c.RenewAt = earliest
	}
}
