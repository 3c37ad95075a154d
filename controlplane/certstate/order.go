package certstate

import (
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// OrderPatience is how long a host's first order may make no progress before it is replaced.
const OrderPatience = 3 * time.Minute

// Stage is how far an order has come.
type Stage int

// The stages of an order. The zero value means that it is placed.
const (
	Validating Stage = iota + 1
	Authorized
	Signed
)

// Order has all that another process needs to finish an order, without the unencrypted key.
type Order struct {
	URL       string `json:"url"`
	Account   string `json:"account"`
	Recipient string `json:"recipient"`
	CSR       []byte `json:"csr"`
	SealedKey string `json:"sealed_key"`
	// Since is when the order reached Stage, or last waited for something other than the CA. It is
	// zero in state from older releases.
	Stage Stage     `json:"stage,omitzero"`
	Since time.Time `json:"since,omitzero"`
	// ChargedAt is the order's entry in Host.Rejections while its validation has no result.
	ChargedAt time.Time `json:"charged_at,omitzero"`
	// SharedAt is when the order began to wait for name servers. Alias is the zone that also has its
	// challenge, because a CNAME leads there.
	SharedAt time.Time `json:"shared_at,omitzero"`
	Alias    zone.ID   `json:"alias,omitempty"`
	// ValidateBy is when the authorization of such an order expires, if the CA has reported that.
	ValidateBy time.Time `json:"validate_by,omitzero"`
}

// Advance records progress, unless the order has reached the stage before.
func (o *Order) Advance(to Stage, now time.Time) {
	if to > o.Stage {
		o.Stage, o.Since = to, now
	}
}

// Patience returns how long the open order may make no progress. It is a small part of a short
// lifetime, and doubles with each replacement so that a slow CA can finish.
func (h *Host) Patience() time.Duration {
	first := OrderPatience
	if life := h.Issued.Lifetime(); life > 0 {
		first = min(first, max(life/10, 5*time.Second))
	}
	return first << min(h.Retry.Abandoned, 8)
}

// OrderDeadline returns when the open order is replaced unless it makes progress.
func (h *Host) OrderDeadline() time.Time { return h.Order.Since.Add(h.Patience()) }

// DiscardOrder forgets the open order, and any Retry-After that concerned only that order.
func (h *Host) DiscardOrder() {
	h.Retry.Discarded, h.Order = h.Order.URL, Order{}
	if h.Retry.Code != CodeRateLimited && !h.Retry.AllHosts {
		h.Retry.NotBefore = time.Time{}
	}
}

// validationMargin is the time that an authorization must have left for a validation to start.
const validationMargin = time.Minute

// DiscardExpiringOrder discards an order whose authorization ends while it waits for name servers. For
// example, an authorization may last one hour, and a secondary poll every two. No validation has failed,
// so the next order needs no back-off, and continues the same wait.
func (h *Host) DiscardExpiringOrder(now time.Time) {
	o := h.Order
	if o.Stage != 0 || o.ValidateBy.IsZero() || o.ValidateBy.Sub(now) > validationMargin {
		return
	}
	h.DiscardOrder()
	h.Order.SharedAt = o.SharedAt
}

// Restart applies a user's request for a new order. A discarded order counts as failed, so that
// requests cannot use up the shared account's limits. The order remains if no other could follow.
func (h *Host) Restart(now time.Time) {
	h.Requested, h.Forced, h.Retry.Prompted, h.Retry.At = false, true, true, time.Time{}
	if h.Order.URL == "" {
		return
	}
	next := *h
	next.Charge(now)
	if next.DiscardOrder(); next.budgetAt(MaxRejections, now).IsZero() {
		*h = next
	}
}

// RestartAt returns the earliest times at which the name's budget and the CA's Retry-After allow a
// requested order. Each is zero if it allows one now.
func (h Host) RestartAt(t Target, now time.Time) (budget, retryAfter time.Time) {
	if h.usedOtherCA(t) {
		return budget, retryAfter
	}
	if h.Order.URL != "" {
		h.Charge(now)
		h.DiscardOrder()
	}
	if now.Before(h.Retry.NotBefore) {
		retryAfter = h.Retry.NotBefore
	}
	return h.budgetAt(MaxRejections, now), retryAfter
}
