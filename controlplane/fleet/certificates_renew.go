package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
)

// Renew requests a new order for a host (editor), in place of any unfinished one, and returns the
// status before the request. If no order can start now, the error is a ProblemsError with the
// reason. Only an operator may replace a certificate that is not due, because that uses up the
// shared account's limits.
func (c *Certificates) Renew(ctx context.Context, p model.Principal, ref, host string) (none Certificate, err error) {
	z, err := c.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return none, err
	}
	name, _ := zone.ParseNameIn(z.Name, host) // an invalid name matches nothing
	k := certstate.Key{Zone: z.ID, Name: name.String()}
	declared, err := c.Declared(ctx)
	if err != nil {
		return none, err
	}
	i := slices.IndexFunc(declared, func(d certstate.Declaration) bool { return d.Key == k })
	if i < 0 {
		return none, fmt.Errorf("managed host %q in the published configuration of %s: %w", host, z.Name, model.ErrNotFound)
	}
	state, err := c.readIssuance(ctx, "") // any workspace's host can record a pause
	if err != nil {
		return none, err
	}
	status := state.status(declared[i])
	if status.State == certstate.Valid && model.RequireOperator(p) != nil {
		return none, fmt.Errorf("%w: only an operator can renew a certificate that is not due", model.ErrForbidden)
	}
	if code, why := state.obstacle(declared[i]); code != "" {
		return none, model.Malformed(z.Name.String(), "TLS host "+k.Name, code, "%s", why)
	}
	entry := c.audit.Entry(p, p.Workspace, "certificate.renew", z.Name.String()+" "+k.Name)
	return status, c.hosts.RequestRenewal(ctx, k, entry)
}

// obstacle returns why a request could not start an order for d now, or empty strings.
func (s *issuance) obstacle(d certstate.Declaration) (code, why string) {
	budget, retryAfter := s.hosts[d.Key].RestartAt(s.target, s.now)
	if s.pausedUntil.After(retryAfter) {
		retryAfter = s.pausedUntil
	}
	switch {
	case s.target.Directory == "":
		return "acme_disabled", acmeDisabled
	case d.Shadowed:
		return "renewal_blocked", inChildZone
	case d.Challenge == zone.ChallengeDNS && s.dnsOff:
		return "renewal_blocked", certstate.NoDNS
	case budget.After(retryAfter):
		return "renewal_delayed", fmt.Sprintf("the name has used its %d failed or discarded orders of the last hour; "+
			"a new order can start at %s", certstate.MaxRejections, formatAttempt(budget))
	case !retryAfter.IsZero():
		return "renewal_delayed", "the CA is unavailable or has set a rate limit; a new order can start at " + formatAttempt(retryAfter)
	case s.identities[s.target.Recipient] == 0:
		return "renewal_blocked", fmt.Sprintf("no active node could decrypt the private key; an order can start when a node runs "+
			"with the identity of %s in GUARDYN_SECRET_IDENTITIES", s.target.Recipient)
	}
	return "", ""
}

// formatAttempt rounds up, so that a request at the printed time succeeds.
func formatAttempt(at time.Time) string {
	return at.Add(time.Second - 1).UTC().Format(time.RFC3339)
}
