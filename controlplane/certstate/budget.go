package certstate

import (
	"slices"
	"time"
)

// A name may have MaxRejections failed orders in any BudgetWindow, which is what Let's Encrypt
// allows. No name is charged for another.
const (
	MaxRejections = 5
	BudgetWindow  = time.Hour
)

// Retries without a sign that the cause is fixed leave part of the budget for when it is.
const (
	maxTimedRejections     = MaxRejections - 1
	maxElsewhereRejections = 2 // while another server responds for the name
)

// RecentRejections returns a sorted copy of the rejections within BudgetWindow.
func (h *Host) RecentRejections(now time.Time) (recent []time.Time) {
	for _, at := range h.Rejections {
		if now.Sub(at) < BudgetWindow {
			recent = append(recent, at)
		}
	}
	slices.SortFunc(recent, time.Time.Compare)
	return recent
}

// budgetAt returns when h has fewer than limit recent rejections, or zero if it has now.
func (h *Host) budgetAt(limit int, now time.Time) time.Time {
	if recent := h.RecentRejections(now); len(recent) >= limit {
		return recent[len(recent)-limit].Add(BudgetWindow)
	}
	return time.Time{}
}

// allowance returns how much of the budget the next order may use.
func (h *Host) allowance(challenge string) int {
	switch r := &h.Retry; {
	case r.Rejected == 0, r.Prompted, r.Challenge != challenge:
		return MaxRejections
	case h.Reach.Verdict == Elsewhere:
		return maxElsewhereRejections
	}
	return maxTimedRejections
}

// BeginValidation charges the open order in advance, because the CA counts a failure even if this
// process never sees it.
func (h *Host) BeginValidation(now time.Time) {
	if h.Order.ChargedAt.IsZero() {
		h.Charge(now)
		h.Order.ChargedAt = now
	}
	h.Order.Advance(Validating, now)
}

// Refund reverts the advance charge of the open order, if there is one.
func (h *Host) Refund() {
	if i := slices.IndexFunc(h.Rejections, h.Order.ChargedAt.Equal); i >= 0 {
		h.Rejections = slices.Concat(h.Rejections[:i], h.Rejections[i+1:])
	}
	h.Order.ChargedAt = time.Time{}
}

// Charge counts a failed order. It replaces an advance charge.
func (h *Host) Charge(now time.Time) {
	h.Refund()
	h.Rejections = append(h.RecentRejections(now), now)
}

// Inherit adds the rejections that the name had in another zone, and reports whether any was new.
func (h *Host) Inherit(rejections []time.Time, now time.Time) (added bool) {
	for _, at := range rejections {
		if !slices.ContainsFunc(h.Rejections, at.Equal) {
			h.Rejections, added = append(h.RecentRejections(now), at), true
		}
	}
	return added
}
