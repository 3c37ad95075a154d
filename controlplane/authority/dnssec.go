package authority

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/access"
	"github.com/guardyn-edge/guardyn/controlplane/approval"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/publish"
	"github.com/guardyn-edge/guardyn/protocol/zonedns"
	"github.com/guardyn-edge/guardyn/zone"
)

// DNSSEC lets users sign their zones and raise their serials. These changes take effect without an
// apply, so they need the right to publish the zone.
type DNSSEC struct {
	states   *States
	keeper   *Keeper
	resolver *access.Resolver
	audit    *access.AuditLog
	gate     *approval.Gate
}

// Status is the state of a zone, and what it waits for. Sequence is 0 if the zone has no state.
type Status struct {
	zonedns.Row
	// Lag lists what has not reached the DNSSEC phase. Only operators get the names of nodes.
	Lag Lag
	// Now is the time of the status.
	Now time.Time
}

// staleLookup is the age at which Status looks up the DS again.
const staleLookup = 5 * time.Second

// Serial returns the state of a zone (viewer). Its Sequence is 0 if there is none.
func (s *DNSSEC) Serial(ctx context.Context, p model.Principal, ref string) (zonedns.Row, error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleViewer, ref)
	if err != nil {
		return zonedns.Row{}, err
	}
	r, err := s.states.Get(ctx, z)
	if errors.Is(err, model.ErrNotFound) {
		return zonedns.Row{State: zonedns.State{Name: z.Name}}, nil
	}
	return r, err
}

// Status is like Serial, with a recent look at the parent's DS and the delegated servers.
func (s *DNSSEC) Status(ctx context.Context, p model.Principal, ref string) (Status, error) {
	r, err := s.Serial(ctx, p, ref)
	if err != nil || r.Sequence == 0 {
		return Status{Row: r}, err
	}
	return s.status(ctx, p, r, true)
}

func (s *DNSSEC) status(ctx context.Context, p model.Principal, r zonedns.Row, refresh bool) (Status, error) {
	c, err := s.states.census(ctx)
	if err == nil && refresh && r.DNSSEC.Signed() && s.states.clock.DatabaseNow().Sub(r.Progress.TendedAt) >= staleLookup {
		r, err = s.keeper.tend(ctx, &r, c)
	}
	st := Status{Row: r, Now: s.states.clock.DatabaseNow()}
	if r.DNSSEC.Since != 0 {
		st.Lag = c.lag(&r, r.Progress.Sequence, r.Progress.Serial)
	}
	if !p.Operator || p.Scope != nil {
		for i := range st.Lag.Nodes {
			st.Lag.Nodes[i].Name = ""
		}
	}
	return st, err
}

// change authorises and makes a change of a zone's state. summary tells a reviewer all that it does.
func (s *DNSSEC) change(ctx context.Context, p model.Principal, ref, action, summary string, needsKey bool,
	f func(r *zonedns.Row, newKey func() (zonedns.Key, error), now time.Time) error,
) (Status, error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return Status{}, err
	}
	if err := publish.MayChange(p); err != nil {
		return Status{}, fmt.Errorf("changing DNSSEC or the serial is publishing, so it is %w", err)
	}
	var newKey func() (zonedns.Key, error)
	if needsKey {
		to, err := s.states.Recipient(ctx)
		if err != nil {
			return Status{}, err
		}
		newKey = func() (zonedns.Key, error) { return zonedns.NewKey(to) }
	}
	var r zonedns.Row
	err = s.gate.Run(ctx, p, actionOn(z, approval.KindDNSSEC, summary, ""), func(string) (err error) {
		r, err = s.states.change(ctx, z, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) error { return f(r, newKey, now) },
			s.audit.Entry(p, z.Workspace, action, z.Name.String()))
		return err
	})
	if err != nil {
		return Status{}, asRefusal(z.Name, err)
	}
	return s.status(ctx, p, r, false)
}

// refusalCodes holds the API's codes for the requests that a phase does not allow.
var refusalCodes = map[error]string{
	zonedns.ErrUnsigned:     "dnssec_off",
	zonedns.ErrBusy:         "dnssec_busy",
	zonedns.ErrProviderKeys: "ceiling_exceeded",
	zonedns.ErrNoServerWait: "dnssec_not_waiting",
	zonedns.ErrKeysMissing:  "dnssec_keys_missing",
}

func asRefusal(apex zone.Name, err error) error {
	for refusal, code := range refusalCodes {
		if errors.Is(err, refusal) {
			return model.Malformed(apex.String(), "", code, "%v", refusal)
		}
	}
	return err
}

// Enable starts signing a zone. providerKeys holds the DNSKEY records of the provider that the zone
// moves from or to, if any.
func (s *DNSSEC) Enable(ctx context.Context, p model.Principal, ref string, providerKeys []string) (Status, error) {
	return s.change(ctx, p, ref, "dnssec.enable", enableSummary(providerKeys), true, func(r *zonedns.Row, newKey func() (zonedns.Key, error), now time.Time) error {
		keys := make([]zonedns.DNSKEY, len(providerKeys))
		for i, text := range providerKeys {
			var err error
			if keys[i], err = zonedns.ParseDNSKEY(r.Name, text); err != nil {
				return model.Malformed(r.Name.String(), fmt.Sprintf("provider key %d", i+1), "malformed", "%v", err)
			}
		}
		return r.Enable(newKey, keys, now)
	})
}

// Roll starts to replace a zone's signing key.
func (s *DNSSEC) Roll(ctx context.Context, p model.Principal, ref string) (Status, error) {
	return s.change(ctx, p, ref, "dnssec.roll", "roll the DNSSEC key", true, (*zonedns.Row).Roll)
}

// RemoveProviderKeys drops the keys of another provider once no resolver can need them.
func (s *DNSSEC) RemoveProviderKeys(ctx context.Context, p model.Principal, ref string) (Status, error) {
	// The decision depends on who is delegated now.
	if _, err := s.Status(ctx, p, ref); err != nil {
		return Status{}, err
	}
	return s.change(ctx, p, ref, "dnssec.remove_provider_keys", "remove the other provider's keys", false, func(r *zonedns.Row, _ func() (zonedns.Key, error), now time.Time) error {
		return r.RemoveProviderKeys(now)
	})
}

// Vouch lets the current phase of a zone in any workspace end without the name servers that cannot
// be checked (operator).
func (s *DNSSEC) Vouch(ctx context.Context, p model.Principal, name string) (Status, error) {
	if err := model.RequireOperator(p); err != nil {
		return Status{}, err
	}
	apex, err := model.ParseApex(name)
	if err != nil {
		return Status{}, err
	}
	seen, err := s.states.store.Get(ctx, apex)
	if errors.Is(err, model.ErrNotFound) {
		err = asRefusal(apex, zonedns.ErrUnsigned)
	}
	if err != nil {
		return Status{}, err
	}
	r, err := s.states.update(ctx, apex, zonedns.MaxSize, func(r *zonedns.Row, now time.Time) error {
		r.Due = now
		return r.Vouch()
	}, s.audit.Entry(p, seen.Workspace, "dnssec.vouch", apex.String()))
	if err != nil {
		return Status{}, asRefusal(apex, err)
	}
	return s.status(ctx, p, r, false)
}

// Disable starts to make a zone unsigned.
func (s *DNSSEC) Disable(ctx context.Context, p model.Principal, ref string) (Status, error) {
	if r, err := s.Serial(ctx, p, ref); err != nil || r.Sequence == 0 && publish.MayChange(p) == nil {
		return Status{Row: r}, err // do not create a state
	}
	return s.change(ctx, p, ref, "dnssec.disable", "disable DNSSEC", false, func(r *zonedns.Row, _ func() (zonedns.Key, error), now time.Time) error {
		r.Disable(now)
		return nil
	})
}

// AcceptDelegation ends the problems of a zone that has lost its delegation, a name server or its DS.
func (s *DNSSEC) AcceptDelegation(ctx context.Context, p model.Principal, ref string) (d zonedns.Delegation, _ error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return d, err
	}
	d, err = s.keeper.outside.Accept(ctx, z, s.audit.Entry(p, z.Workspace, "zone.accept_delegation", z.Name.String()))
	if err != nil {
		return d, err
	}
	r, err := s.states.Get(ctx, z)
	if errors.Is(err, model.ErrNotFound) {
		return d, nil
	}
	if err != nil || !r.LostDS() {
		return d, err
	}
	_, err = s.states.update(ctx, z.Name, zonedns.MaxSize, func(r *zonedns.Row, _ time.Time) error {
		r.Progress.Secured = false
		return nil
	})
	return d, err
}

// RaiseSerial makes a zone's serial greater than another provider's.
func (s *DNSSEC) RaiseSerial(ctx context.Context, p model.Principal, ref string, after uint32) (Status, error) {
	return s.change(ctx, p, ref, "zone.serial", fmt.Sprint("raise the serial above ", after), false, func(r *zonedns.Row, _ func() (zonedns.Key, error), _ time.Time) error {
		// A node that lags announces the serial before the one that this write stores.
		if !zonedns.SerialAfter(r.Head.Serial, after) {
			r.Head.Serial = after + 1
		}
		return nil
	})
}
