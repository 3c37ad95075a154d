package authority

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// Challenges passes the DNS-01 values of the built-in issuer to the secondaries of zones.
type Challenges struct{ states *States }

// find returns the state of a published zone, or ErrNotFound.
func (s *Challenges) find(ctx context.Context, id zone.ID) (z model.ZoneRow, r zonedns.Row, err error) {
	l, err := s.states.state.Current(ctx)
	if err != nil {
		return z, r, err
	}
	p, err := s.states.open(ctx, l)
	if err != nil {
		return z, r, err
	}
	owners, err := s.states.directory.ZoneOwners(ctx, []zone.ID{id})
	if err != nil {
		return z, r, err
	}
	served := model.ZoneIn(p.snap, id)
	if served == nil || owners[id] == "" {
		return z, r, model.ErrNotFound
	}
	z = model.ZoneRow{ID: id, Name: served.Name, Workspace: owners[id]}
	r, err = s.states.Get(ctx, z)
	return z, r, err
}

// Share adds a challenge to the transfers of a zone, if it has any. It waits up to timeout for the
// secondaries, and returns those that still lack it.
func (s *Challenges) Share(ctx context.Context, id zone.ID, c zonedns.Challenge, timeout time.Duration) ([]netip.AddrPort, error) {
	z, r, err := s.find(ctx, id)
	if errors.Is(err, model.ErrNotFound) || err == nil && !r.Transferred() {
		return nil, nil
	}
	if err == nil {
		r, err = s.states.Change(ctx, z, func(r *zonedns.Row, _ time.Time) error {
			if slices.ContainsFunc(r.Challenges, c.Same) {
				return nil
			}
			return r.SetChallenges([]zonedns.Challenge{c}, nil)
		})
	}
	if err != nil {
		return nil, err
	}
	lag, err := s.states.awaitLag(ctx, &r, timeout, func(l Lag) bool { return len(l.Secondaries) == 0 })
	return lag.Secondaries, err
}

// Withdraw undoes Share.
func (s *Challenges) Withdraw(ctx context.Context, id zone.ID, c zonedns.Challenge) error {
	z, r, err := s.find(ctx, id)
	if errors.Is(err, model.ErrNotFound) || err == nil && !slices.ContainsFunc(r.Challenges, c.Same) {
		return nil
	}
	if err == nil {
		_, err = s.states.Change(ctx, z, func(r *zonedns.Row, _ time.Time) error { return r.SetChallenges(nil, []zonedns.Challenge{c}) })
	}
	return err
}
