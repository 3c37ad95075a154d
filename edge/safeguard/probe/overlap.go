package probe

import (
	"context"
	"errors"
	"net"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/syntax/settings"
)

// askUnlessOvertaken runs p, and drops a failure that a later change of the zone can have caused. For
// example, after a shorter timeout the probe of an earlier move still fails for a 500, but not for a 504.
func (s *session) askUnlessOvertaken(ctx context.Context, p *recurring) error {
	live, amended := s.watch.Live(p.zone)
	if live == nil || (p.applies != nil && !p.applies(live, amended)) {
		return nil
	}
	err := s.m.limited(ctx, p.ask)
	if err == nil || !amended || s.watch.Phase() != traffic.Confirmed {
		return err
	}
	// A request that fails without the later changes too does not result from them.
	if p.symptomsSince(live).Any(symptomOf(err)) && !s.failsIn(ctx, s.watch.After, p.requests, http.StatusInternalServerError) {
		return nil
	}
	return err
}

// symptomsSince returns the failures of p that the changes from its zone to live can cause.
func (p *recurring) symptomsSince(live *edge.Zone) (all settings.Symptom) {
	if p.pool == "" && len(p.requests) == 0 {
		return 0
	}
	h := traffic.HandlingOf(traffic.Change{Before: p.zone, After: live})
	for i := range p.requests {
		all |= h.Symptoms(&p.requests[i])
	}
	// A pool's probe goes straight to the origins, so neither balancing nor limits apply to it.
	return all | (h.PoolSymptoms(p.pool) & settings.TimedOut)
}

func symptomOf(err error) settings.Symptom {
	if e, ok := errors.AsType[*runner.StatusError](err); ok {
		return traffic.SymptomOf(e.Status)
	}
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		return settings.TimedOut
	}
	return settings.OtherFailure
}
