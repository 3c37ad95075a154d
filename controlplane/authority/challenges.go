package authority

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/controlplane/delegation"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// Challenges passes the DNS-01 values of the built-in issuer to the name servers that a CA may query.
type Challenges struct {
	states  *States
	outside Outside
}

// find returns a published zone, or ErrNotFound.
func (s *Challenges) find(ctx context.Context, id zone.ID) (z model.ZoneRow, _ error) {
	l, err := s.states.state.Current(ctx)
	if err != nil {
		return z, err
	}
	p, err := s.states.open(ctx, l)
	if err != nil {
		return z, err
	}
	owners, err := s.states.directory.ZoneOwners(ctx, []zone.ID{id})
	if err != nil {
		return z, err
	}
	served := model.ZoneIn(p.snap, id)
	if served == nil || owners[id] == "" {
		return z, model.ErrNotFound
	}
	return model.ZoneRow{ID: id, Name: served.Name, Workspace: owners[id]}, nil
}

// Share adds a challenge that nodes already serve to the transfers of its zone, and to the zone of
// the same workspace that its CNAME leads to. It returns that zone, if any, and the name servers that
// still answer without the challenge after about the timeout.
func (s *Challenges) Share(ctx context.Context, id zone.ID, c zonedns.Challenge, timeout time.Duration) (alias zone.ID, lacking []string, _ error) {
	z, err := s.find(ctx, id)
	if errors.Is(err, model.ErrNotFound) {
		return "", nil, nil // only a trial has the zone
	}
	if err != nil {
		return "", nil, err
	}
	from := delegation.Place{Zone: z, Name: c.Name}
	to, err := s.outside.Follow(ctx, from)
	if err != nil {
		return "", nil, err
	}
	r, err := s.states.Get(ctx, z)
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return "", nil, err
	}

	// Notified secondaries and nodes may be behind other addresses than the delegated ones.
	end := time.Now().Add(timeout)
	if r.Transferred() {
		if err := s.add(ctx, from, c, end, func(l Lag) bool { return len(l.Secondaries) == 0 }); err != nil {
			return "", nil, err
		}
	}
	if to.Name != from.Name {
		alias = to.Zone.ID
		if err := s.add(ctx, to, c, end, Lag.None); err != nil {
			return alias, nil, err
		}
	}
	lacking, err = s.outside.AwaitChallenge(ctx, from, to, c.Value, timeout/4)
	return alias, lacking, err
}

// add stores c at a place, and waits for its delivery unless an earlier call has done both.
func (s *Challenges) add(ctx context.Context, at delegation.Place, c zonedns.Challenge, end time.Time, delivered func(Lag) bool) error {
	c.Name = at.Name
	var isNew bool
	r, err := s.states.Change(ctx, at.Zone, func(r *zonedns.Row, now time.Time) error {
		i := slices.IndexFunc(r.Challenges, c.Same)
		isNew = i < 0
		// A secondary may poll less often than a challenge lasts.
		if !isNew && r.Challenges[i].Expires.Sub(now) > c.Expires.Sub(now)/2 {
			return nil
		}
		return r.SetChallenges([]zonedns.Challenge{c}, nil)
	})
	if err == nil && isNew {
		_, err = s.states.awaitLag(ctx, &r, time.Until(end), delivered)
	}
	return err
}

// Withdraw undoes Share in one zone.
func (s *Challenges) Withdraw(ctx context.Context, id zone.ID, value string) error {
	var r zonedns.Row
	z, err := s.find(ctx, id)
	if err == nil {
		r, err = s.states.Get(ctx, z)
	}
	if errors.Is(err, model.ErrNotFound) {
		return nil
	}
	shared := slices.DeleteFunc(r.Challenges, func(c zonedns.Challenge) bool { return c.Value != value })
	if err != nil || len(shared) == 0 {
		return err
	}
	_, err = s.states.Change(ctx, z, func(r *zonedns.Row, _ time.Time) error { return r.SetChallenges(nil, shared) })
	return err
}

// Reach reports whether queries for the name of a challenge would reach the nodes.
func (s *Challenges) Reach(ctx context.Context, id zone.ID, name zone.Name) (certstate.Reach, error) {
	z, err := s.find(ctx, id)
	if err != nil {
		return certstate.Reach{}, err
	}
	return s.outside.Reach(ctx, delegation.Place{Zone: z, Name: name})
}
