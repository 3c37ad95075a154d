// Package certstate defines the stored state of managed certificates, and the rules that derive
// their status and schedule from it. The issuer writes the state, and every control plane reports it.
package certstate

import (
	"net/netip"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// Key identifies a managed host. It includes the zone's ID, so a later owner of the name inherits
// nothing.
type Key struct {
	Zone zone.ID
	Name string
}

// Declaration is a managed host of the live snapshot or of a trial.
type Declaration struct {
	Key
	ZoneName  zone.Name
	Workspace string
	Challenge string
	// Shadowed is set if the name is inside a child zone, which may have another owner.
	Shadowed bool
	// UploadedUntil is when the last uploaded certificate that covers the name expires. It is zero if
	// there is none, or if ACME is enabled.
	UploadedUntil time.Time
}

// Node is an active node.
type Node struct {
	ID, Name   string
	Recipients []string     // those for which it has an age identity
	Addresses  []netip.Addr // those that it returns for proxied names, if it reports them
	DNSOff     bool         // it is known not to serve DNS
	Empty      bool         // it has reported no configuration
}

// Target is what new certificates are issued with. Directory is empty if ACME is disabled.
type Target struct {
	Directory string `json:"directory"`
	Recipient string `json:"recipient"`
}

// Host is the issuance state of a managed host.
type Host struct {
	Key       `json:"-"`
	Workspace string `json:"-"`
	// Requested is a user's request for an attempt. The issuer converts it to Forced, which lasts
	// until a certificate is issued.
	Requested bool `json:"-"`
	Forced    bool `json:"forced,omitzero"`

	Issued Issued `json:"issued,omitzero"`
	Order  Order  `json:"order,omitzero"`
	Retry  Retry  `json:"retry,omitzero"`
	Reach  Reach  `json:"reach,omitzero"`
	// Rejections has the times of the name's recent failed orders. See MaxRejections.
	Rejections []time.Time `json:"rejections,omitempty"`
	UpdatedAt  time.Time   `json:"updated_at"`
	// Inline is set only for the API's host.
	Inline Inline `json:"inline,omitzero"`
}

// Inline holds a certificate and challenge that are not delivered to nodes as records.
type Inline struct {
	Chain            string `json:"chain,omitempty"`
	SealedKey        string `json:"sealed_key,omitempty"`
	KeyAuthorization string `json:"key_authorization,omitempty"`
}

// Issued describes the current certificate.
type Issued struct {
	Target
	Account        string    `json:"account"`
	Issuer         string    `json:"issuer"`
	Serial         []byte    `json:"serial"`
	AuthorityKeyID []byte    `json:"authority_key_id"`
	At             time.Time `json:"at"`
	NotBefore      time.Time `json:"not_before"`
	NotAfter       time.Time `json:"not_after"`
	RenewAt        time.Time `json:"renew_at"`
	// The CA's suggested renewal window (RFC 9773), and when to query it again.
	WindowStart time.Time `json:"window_start,omitzero"`
	WindowEnd   time.Time `json:"window_end,omitzero"`
	CheckAt     time.Time `json:"check_at"`
	// Explanation is the URL of the CA's reason for the window, if it gave one.
	Explanation string `json:"explanation,omitempty"`
}

// Lifetime returns the length of the validity period, or 0 if there is no certificate.
func (c *Issued) Lifetime() time.Duration { return c.NotAfter.Sub(c.NotBefore) }

// Retry describes the failed attempts since the last success.
type Retry struct {
	Error string `json:"error"`
	Code  string `json:"code"`
	// Nodes names the nodes that did not serve the challenge. Only operators may see it.
	Nodes string `json:"nodes,omitempty"`
	// Since is the time of the first of them. Older releases did not store it.
	Since time.Time `json:"since,omitzero"`
	// Rejected counts rejections by the CA. Interrupted counts other failures since the last rejection.
	Rejected    int `json:"rejected,omitzero"`
	Interrupted int `json:"interrupted,omitzero"`
	// Abandoned counts the orders that made no progress. Discarded is the URL of the last unfinished one.
	Abandoned int    `json:"abandoned,omitzero"`
	Discarded string `json:"discarded,omitempty"`
	// Prompted is set if a user or a check suggests that the cause of the last rejection is fixed.
	Prompted bool `json:"prompted,omitzero"`
	// Directory and Challenge are those of the last attempt.
	Directory string `json:"directory"`
	Challenge string `json:"challenge"`
	// At ends the back-off, which a user can skip. NotBefore is the CA's Retry-After, which a user
	// cannot. If AllHosts is set, other hosts wait too; see Host.PausesAll.
	At        time.Time `json:"at,omitzero"`
	NotBefore time.Time `json:"not_before,omitzero"`
	AllHosts  bool      `json:"all_hosts,omitzero"`
}

// Values of Retry.Code. Most others are ACME error types.
const (
	CodeWaiting     = "waiting" // the attempt waits for nodes or the CA, and has not failed
	CodeRateLimited = "rateLimited"
	// These codes mean that the ACME settings do not suit the CA.
	CodeInvalidProfile  = "invalidProfile"
	CodeBindingRequired = "externalAccountRequired"
)

// The states of a managed certificate.
const (
	Expired  = "expired"
	Expiring = "expiring"
	Failing  = "failing"
	Disabled = "disabled"
	Pending  = "pending"
	Renewing = "renewing"
	Valid    = "valid"
)

// States returns all states, the most urgent first.
func States() []string {
	return []string{Expired, Expiring, Failing, Disabled, Pending, Renewing, Valid}
}

// State returns the most urgent state that applies to h.
func (h *Host) State(t Target, now time.Time) string {
	issued := !h.Issued.NotAfter.IsZero()
	switch left := h.Issued.NotAfter.Sub(now); {
	case issued && left < 0:
		return Expired
	case issued && left < h.Issued.Lifetime()/6:
		return Expiring
	case t.Directory == "":
		return Disabled
	case h.Retry.Code != "" && h.Retry.Code != CodeWaiting:
		return Failing
	case !issued:
		return Pending
	case h.Requested || h.NeedsOrder(t, now):
		return Renewing
	}
	return Valid
}

// NeedsOrder reports whether h needs a new certificate. A change of recipient requires one, because
// the control plane cannot decrypt the old key.
func (h *Host) NeedsOrder(t Target, now time.Time) bool {
	return h.Forced || h.Order.URL != "" || h.Retry.Code != "" || h.Issued.Target != t || !now.Before(h.Issued.RenewAt)
}

// NextAttempt returns the earliest time of the next attempt. A change of CA or challenge type ends
// the back-off.
func (h *Host) NextAttempt(t Target, challenge string, now time.Time) time.Time {
	r, open := &h.Retry, h.Order.URL != ""
	if h.usedOtherCA(t) || open && h.Order.Since.IsZero() && r.Code != CodeRateLimited {
		return time.Time{} // an order without an age may have been stuck for long
	}
	at := r.NotBefore
	if r.Challenge == challenge && r.At.After(at) {
		at = r.At
	}
	if budget := h.budgetAt(h.allowance(challenge), now); !open && budget.After(at) {
		at = budget
	}
	return at
}

func (h *Host) usedOtherCA(t Target) bool {
	return h.Retry.Directory != "" && h.Retry.Directory != t.Directory
}

// ForgetOtherCA drops the back-off and the rejections that h had with another CA than that of t.
func ForgetOtherCA(h *Host, t Target) {
	if h.usedOtherCA(t) {
		h.Retry, h.Rejections = Retry{}, nil
	}
}

// maxPause limits how long one response of the CA delays other hosts.
const maxPause = time.Hour

// PausesAll returns the time until which h's last failure pauses every host, or zero.
func (h *Host) PausesAll(t Target, now time.Time) time.Time {
	r, until := &h.Retry, h.Retry.NotBefore
	if limit := h.UpdatedAt.Add(maxPause); !h.UpdatedAt.IsZero() && limit.Before(until) {
		until = limit
	}
	if r.AllHosts && r.Directory == t.Directory && now.Before(until) {
		return until
	}
	return time.Time{}
}
