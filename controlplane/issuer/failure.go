package issuer

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/internal/sys/wait"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

const (
	// firstRejectedBackoff puts the first retry within a minute, even with jitter.
	firstRejectedBackoff = 40 * time.Second
	// The longest delay after a rejection is an hour. It doubles after each rejectionsPerDay, up to
	// maxRejectedBackoff, because CAs pause names that fail for long.
	rejectionsPerDay      = 24
	maxRejectedBackoff    = 24 * time.Hour
	maxInterruptedBackoff = 10 * time.Minute
	maxServerBackoff      = time.Minute
	maxWaitingBackoff     = 5 * time.Second
	// maxErrorText limits stored text from the CA, in bytes. It can quote a tenant's server.
	maxErrorText = 1000
)

var (
	errWaiting    = errors.New("waiting")
	errProcessing = fmt.Errorf("%w for the CA to process the order", errWaiting)
	errServers    = fmt.Errorf("%w for the name server", errWaiting)
	errAccount    = errors.New("cannot use the ACME account")
	errProfile    = errors.New("the CA has no profile")
)

// rejection is an error after which the order cannot succeed.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

// problemType returns the type of the ACME problem in err, or "".
func problemType(err error) string {
	p, _ := errors.AsType[acme.Problem](err)
	return p.Type
}

// recordFailure stores err in the host and schedules the next attempt.
func (a *attempt) recordFailure(err error) {
	h, r, now := &a.host, &a.host.Retry, a.cfg.Now()
	r.Directory, r.Challenge, r.NotBefore, r.AllHosts = a.cfg.Directory, a.challenge, a.last.retryAfter, false
	if r.Code, r.Error = describe(err); r.Since.IsZero() && r.Code != certstate.CodeWaiting {
		r.Since = now
	}
	late, _ := errors.AsType[lagging](err)
	r.Nodes = strings.Join(late.names, ", ")
	_, final := errors.AsType[rejection](err)
	accountLost := problemType(err) == acme.ProblemTypeAccountDoesNotExist
	limit := maxRejectedBackoff
	if h.Issued.Lifetime() > 0 {
		// This leaves several attempts before the expiry, and slows down only gradually after it.
		limit = max(h.Issued.Lifetime()/50, now.Sub(h.Issued.NotAfter)/4, time.Second)
	}
	var delay time.Duration
	switch status := a.last.status; {
	case r.Code == certstate.CodeWaiting:
		delay = wait.Backoff(time.Second, r.Interrupted, maxWaitingBackoff)
		r.Interrupted = min(r.Interrupted+1, 3)
		if errors.Is(err, errProcessing) {
			delay = max(delay, now.Sub(h.Order.Since)/10)
		} else if h.Order.URL != "" {
			h.Order.Since = now // a new order would wait for the same thing
		}
		if errors.Is(err, errServers) { // a secondary may poll only every few hours
			delay = max(delay, min(now.Sub(h.Order.SharedAt)/10, maxServerBackoff))
		}
	case status == http.StatusTooManyRequests && now.Before(h.Issued.NotAfter) && !errors.Is(err, errAccount):
		// Another workspace may have reached the account's limit, so a renewal is not charged for it.
		delay = wait.Backoff(time.Minute, 2*r.Interrupted, maxRejectedBackoff)
		r.Interrupted++
	case final || status/100 == 4 && !accountLost && !errors.Is(err, errAccount):
		// A rate limit may concern only this name or domain, so it does not pause other workspaces.
		delay = wait.Backoff(firstRejectedBackoff, 2*r.Rejected, wait.Backoff(time.Hour, r.Rejected/rejectionsPerDay, maxRejectedBackoff))
		r.Rejected, r.Interrupted, r.Prompted = r.Rejected+1, 0, false
		if status != http.StatusTooManyRequests {
			h.Charge(now)
			h.Order = certstate.Order{}
		}
		if status < http.StatusBadRequest {
			r.NotBefore = time.Time{} // it was the interval for polling
		}
	default:
		delay = wait.Backoff(time.Second, r.Interrupted, maxInterruptedBackoff)
		r.Interrupted++
		// A failure may concern only the open order, and must not then delay other names.
		unavailable := h.Order.URL == "" && (status == 0 || status == http.StatusServiceUnavailable)
		r.AllHosts = unavailable || errors.Is(err, errAccount) || errors.Is(err, errProfile)
		if r.AllHosts && r.NotBefore.Before(now) {
			r.NotBefore = now.Add(min(wait.Backoff(time.Second, int(a.outage.Add(1))/maxStarts, time.Minute), limit))
		}
	}
	// A deactivated account is unauthorized (RFC 8555 §7.3.6). Looking it up again shows whether it is.
	if accountLost || a.last.status/100 == 4 && problemType(err) == acme.ProblemTypeUnauthorized {
		a.ca.forgetAccount()
	}
	delay = min(delay, limit)
	r.At = now.Add(delay + rand.N(delay/5))
	if h.Order.URL != "" && !r.AllHosts {
		a.limitOrder(now)
	}
	if r.Code != certstate.CodeWaiting {
		a.failed.Add(1)
		a.cfg.Logger.Warn("could not obtain a certificate", "host", h.Name, "error", r.Error, "next_attempt", h.NextAttempt(a.cfg.Target, a.challenge, now))
	}
}

// limitOrder abandons the open order if it has made no progress for too long. Otherwise, it schedules
// the next attempt no later than that. Only a rate limit overrides this, because some CAs set a
// Retry-After of a day on an order that is processing.
func (a *attempt) limitOrder(now time.Time) {
	h, r, deadline := &a.host, &a.host.Retry, a.host.OrderDeadline()
	if a.last.status == http.StatusTooManyRequests {
		r.Code = certstate.CodeRateLimited
		if !now.Before(deadline) {
			h.DiscardOrder()
		}
		return
	}
	if now.Before(deadline) {
		earlier := func(at time.Time) time.Time { return slices.MinFunc([]time.Time{at, deadline}, time.Time.Compare) }
		r.At, r.NotBefore = earlier(r.At), earlier(r.NotBefore)
		return
	}
	r.Error = fmt.Sprintf("the order made no progress for %s and is replaced; last result: %s", h.Patience(), r.Error)
	if r.Code == certstate.CodeWaiting {
		r.Code = "other"
	}
	if !h.Order.ChargedAt.IsZero() {
		h.Charge(now) // the validation may still fail
	}
	h.DiscardOrder()
	r.Abandoned, r.Interrupted, r.At = r.Abandoned+1, 0, now
}

// describe returns a short code and a message for err.
func describe(err error) (code, message string) {
	if errors.Is(err, errWaiting) {
		return certstate.CodeWaiting, err.Error()
	}
	if errors.Is(err, errProfile) {
		return certstate.CodeInvalidProfile, safetext.OneLine(err.Error(), maxErrorText)
	}
	p, _ := errors.AsType[acme.Problem](err)
	code, standard := strings.CutPrefix(p.Type, acme.ProblemTypeNamespace)
	if !standard || code == "" || len(code) > 40 {
		return "other", safetext.OneLine(err.Error(), maxErrorText)
	}
	message = "the CA reports " + code + ": " + p.Detail
	for _, sub := range p.Subproblems {
		message += "; " + sub.Detail
	}
	if errors.Is(err, errAccount) {
		fix := "check the GUARDYN_ACME_ variables"
		if p.Type == acme.ProblemTypeUnauthorized {
			fix = "if it was deactivated, set GUARDYN_ACME_ACCOUNT_SECRET to a new secret to get another; otherwise " + fix
		}
		message = errAccount.Error() + "; " + fix + ": " + message
	}
	return safetext.OneLine(code, maxErrorText), safetext.OneLine(message, maxErrorText)
}
