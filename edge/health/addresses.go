package health

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/guardyn-edge/guardyn/edge/originaddr"
	"github.com/guardyn-edge/guardyn/edge/pool"
	"github.com/guardyn-edge/guardyn/zone"
)

// addressesAtOnce limits the connections of one check. The addresses of a name with more take turns.
const addressesAtOnce = 8

// addressResult is the outcome of a check for one address of a named origin.
type addressResult struct {
	address *originaddr.Address
	err     error
}

// checkAddresses probes the addresses that receive the traffic of a named origin, and records the
// results in s. It returns nil if any passes.
func (c *Client) checkAddresses(ctx context.Context, names *originaddr.Table, s *subject, t Target) error {
	set, ready, err := names.Find(s.origin.Key(), t.Address)
	if err == nil && !ready {
		err = set.Await(ctx)
	}
	if err != nil {
		return err
	}
	all := set.Addresses()
	if len(all) == 0 { // the answer has just expired
		return set.Await(ctx)
	}
	first := 0
	if len(all) > addressesAtOnce {
		first = s.turn
	}
	s.results = make([]addressResult, min(len(all), addressesAtOnce))
	var running sync.WaitGroup
	for i := range s.results {
		a, one := all[(first+i)%len(all)], t
		if err := set.CheckNewConn(a); err != nil {
			s.results[i] = addressResult{a, err}
			continue
		}
		one.Address = a.String()
		running.Go(func() { s.results[i] = addressResult{a, c.Check(ctx, &s.check, one)} })
	}
	running.Wait()
	if slices.ContainsFunc(s.results, func(r addressResult) bool { return r.err == nil }) {
		return nil
	}
	return s.results[0].err
}

// streak counts consecutive results.
type streak struct{ passes, fails int }

// next returns the health that follows from a result. The first result ignores the thresholds:
// unchecked origins receive traffic, so a broken one must be excluded immediately.
func (s *streak) next(was pool.Health, err error, check *zone.HealthCheck) pool.Health {
	if err == nil {
		s.passes, s.fails = s.passes+1, 0
		if was == pool.Unchecked || s.passes >= check.HealthyThreshold {
			return pool.Healthy
		}
		return was
	}
	s.passes, s.fails = 0, s.fails+1
	if was == pool.Unchecked || s.fails >= check.UnhealthyThreshold {
		return pool.Unhealthy
	}
	return was
}

// addressHealth holds the recent results of one address.
type addressHealth struct {
	streak
	health pool.Health
}

// judgeAddresses updates the health of the checked addresses. It reports whether one that was not
// checked this time passed its last check.
func (e *entry) judgeAddresses(results []addressResult) (otherPasses bool) {
	for a, state := range e.addresses {
		checked := slices.ContainsFunc(results, func(r addressResult) bool { return r.address == a })
		if a.Listed.Err() != nil {
			delete(e.addresses, a)
		} else if !checked && state.passes > 0 {
			otherPasses = true
		}
	}
	if e.addresses == nil {
		e.addresses = map[*originaddr.Address]*addressHealth{}
	}
	for _, r := range results {
		state := cmp.Or(e.addresses[r.address], new(addressHealth))
		state.health = state.next(state.health, r.err, &e.check)
		e.addresses[r.address] = state
		r.address.SetUnhealthy(state.health == pool.Unhealthy)
	}
	e.turn += len(results)
	return otherPasses
}

// clearAddresses returns every address to service when the origin's check is removed.
func (e *entry) clearAddresses() {
	for a := range e.addresses {
		a.SetUnhealthy(false)
	}
}
