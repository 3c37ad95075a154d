package access

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// refusalInterval is how often the audit log records the same refusal of a passkey. Visitors who have not
// signed in could otherwise fill it. All unknown passkeys count as one.
const refusalInterval = time.Minute

// refusalOutcomes holds the audit log's outcome for each reason to refuse a passkey.
var refusalOutcomes = map[error]string{
	ErrUnknownPasskey: "unknown_passkey",
	ErrChallenge:      "wrong_challenge",
	ErrBadPasskey:     "not_verified",
	ErrClonedPasskey:  "suspected_copy",
	ErrSSORequired:    "sso_required",
}

// refusalLimiter remembers the refusals of the last refusalInterval. The zero value is ready to use.
type refusalLimiter struct {
	mu       sync.Mutex
	recorded map[[2]string]time.Time // by passkey and outcome
}

func (l *refusalLimiter) admits(passkey, outcome string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.recorded, func(_ [2]string, at time.Time) bool { return now.Sub(at) >= refusalInterval })
	key := [2]string{passkey, outcome}
	if _, recent := l.recorded[key]; recent {
		return false
	}
	if l.recorded == nil {
		l.recorded = map[[2]string]time.Time{}
	}
	l.recorded[key] = now
	return true
}

// recordRefusal writes to the audit log of the workspace that k would have opened. k is zero if it is unknown.
func (c *Sessions) recordRefusal(ctx context.Context, k Passkey, email string, login Login, from string, why error) {
	outcome := "forbidden"
	for reason, code := range refusalOutcomes {
		if errors.Is(why, reason) {
			outcome = code
		}
	}
	if !c.refusals.admits(k.ID, outcome, c.clock.Now()) {
		return
	}
	ws := login.Last
	if !login.opens(ws) {
		ws = ""
	}
	if len(login.Workspaces) > 0 {
		ws = cmp.Or(ws, login.Workspaces[0].ID)
	}
	a := c.audit.Entry(model.Principal{From: from}, ws, "session.refuse", email)
	a.Outcome = outcome
	a.Detail = model.AuditDetail(map[string]any{"method": "passkey", "passkey": k.Name})
	c.audit.record(ctx, a)
}
