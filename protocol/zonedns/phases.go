package zonedns

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

// The errors of requests that the phase does not allow.
var (
	ErrUnsigned     = errors.New("the zone is not signed; run gdn dnssec enable")
	ErrBusy         = errors.New("the zone's keys are already changing; gdn dnssec status shows what that waits for")
	ErrProviderKeys = fmt.Errorf("a zone can have at most %d keys of another provider", MaxProviderKeys)
)

// KeyTTL is the longest TTL of the DNSKEY, CDS and CDNSKEY sets, in seconds.
const KeyTTL = 3600

func (r *Row) enter(p Phase, now time.Time) {
	r.DNSSEC.Phase, r.DNSSEC.Since = p, r.Mark(now)
	r.DNSSEC.ParentTTL = r.parentTTL()
}

func (r *Row) parentTTL() uint32 {
	return min(max(r.DNSSEC.ParentTTL, r.Progress.Parent.TTL), maxCacheTTL)
}

// ParentSettledAt returns when resolvers will have forgotten the parent's earlier DS sets.
func (r *Row) ParentSettledAt() time.Time {
	return r.Progress.Parent.ChangedAt.Add(parentWait(r.parentTTL()))
}

// Enable starts signing, or cancels Disable. It adds the keys of another provider, if any are given.
func (r *Row) Enable(newKey func() (Key, error), provider []DNSKEY, now time.Time) error {
	d := &r.DNSSEC
	all := slices.Clone(d.ProviderKeys)
	for _, k := range provider {
		if !slices.ContainsFunc(all, k.equal) && !slices.ContainsFunc(d.Keys, func(o Key) bool { return k.equal(o.DNSKEY) }) {
			all = append(all, k)
		}
	}
	switch {
	case len(all) > MaxProviderKeys:
		return ErrProviderKeys
	case !d.Signed():
		k, err := newKey()
		if err != nil {
			return err
		}
		d.Keys, d.Active = []Key{k}, k.Tag()
		r.Progress.Delegation = Delegation{} // it describes earlier keys
	case d.Phase == RemovingDS || d.Phase == Unsigning:
	case len(all) == len(d.ProviderKeys):
		return nil
	case len(d.Keys) > 1:
		return ErrBusy
	}
	if len(all) > len(d.ProviderKeys) {
		d.Move = r.direction()
	}
	d.ProviderKeys = all
	r.enter(Publishing, now)
	return nil
}

// Roll starts to replace the signing key.
func (r *Row) Roll(newKey func() (Key, error), now time.Time) error {
	d := &r.DNSSEC
	switch {
	case !d.Signed():
		return ErrUnsigned
	case d.Phase != Secure && d.Phase != AwaitingDS:
		return ErrBusy
	}
	for {
		k, err := newKey()
		if err != nil {
			return err
		}
		if k.Tag() != d.Active {
			d.Keys = append(d.Keys, k)
			r.enter(Introducing, now)
			return nil
		}
	}
}

// Disable asks the parent to remove the DS. The zone stays signed until resolvers have forgotten it.
func (r *Row) Disable(now time.Time) {
	if d := &r.DNSSEC; d.Signed() && d.Phase != RemovingDS && d.Phase != Unsigning {
		r.enter(RemovingDS, now)
	}
}

// WaitsUntil returns when caches allow the phase to end. It is zero if the phase waits for the
// parent instead, or until all nodes, secondaries and delegated servers have reached it.
func (r *Row) WaitsUntil() time.Time {
	h, reached := &r.Head, r.Progress.ReachedAt
	if reached.IsZero() {
		return time.Time{}
	}
	if r.AwaitsRefresh() {
		reached = reached.Add(seconds(min(h.Refresh, maxCacheTTL)))
	}
	if r.DNSSEC.needsServers() {
		// Until then, resolvers may get answers from a server that has left the delegation.
		reached = latest(reached, r.Progress.Delegation.SettledAt)
	}
	parent := r.DNSSEC.Since.Time().Add(parentWait(r.parentTTL()))
	switch r.DNSSEC.Phase {
	case Publishing:
		return latest(reached.Add(seconds(h.MaxTTL)), h.CachedUntil)
	case Introducing:
		return latest(reached.Add(seconds(min(h.MaxTTL, KeyTTL))), earliest(h.CachedUntil, reached.Add(seconds(KeyTTL))))
	case Retiring:
		return latest(latest(reached.Add(seconds(h.MaxTTL)), h.CachedUntil), parent)
	case Unsigning:
		return latest(reached, parent)
	}
	return time.Time{}
}

func earliest(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// checkInterval is the time between lookups of the DS. It grows with the age of the phase.
func (r *Row) checkInterval(now time.Time) time.Duration {
	longest := 10 * time.Minute
	if r.DNSSEC.Phase == Secure && r.Bogus() == nil {
		longest = time.Hour
	}
	return min(max(now.Sub(r.DNSSEC.Since.Time())/10, time.Second), longest)
}

// ParentKeys describes a DS set by the keys that it refers to.
type ParentKeys struct {
	Active bool // the active key
	Other  bool // another of the zone's own keys
	Alien  bool // any other key
}

// Classify compares a DS set with the keys of the zone apex.
func (d *DNSSEC) Classify(apex zone.Name, set []DS) (p ParentKeys) {
	for _, ds := range set {
		i := slices.IndexFunc(d.Keys, func(k Key) bool { return k.Matches(apex, ds) })
		switch {
		case i < 0:
			p.Alien = true
		case d.Keys[i].Tag() == d.Active:
			p.Active = true
		default:
			p.Other = true
		}
	}
	return p
}

// Mismatched reports whether the parent was last seen with a DS set that refers to none of the keys.
// Resolvers then reject the answers of nodes.
func (r *Row) Mismatched() bool {
	return r.DNSSEC.Signed() && r.DNSSEC.Classify(r.Name, r.Progress.Parent.DS) == ParentKeys{Alien: true}
}

// followDS notes whether the zone relies on a DS record.
func (r *Row) followDS() {
	d, p := &r.DNSSEC, &r.Progress
	keys := d.Classify(r.Name, p.Parent.DS)
	switch {
	case !d.wantsDS():
		p.Secured = false
	case d.Phase == Secure, keys.Active, keys.Other:
		p.Secured = true
	}
}

func (d *DNSSEC) wantsDS() bool {
	return d.Signed() && d.Phase != RemovingDS && d.Phase != Unsigning && !d.Leaving()
}

// LostDS reports whether the parent has dropped the zone's DS records, although no DNSSEC step required that.
func (r *Row) LostDS() bool {
	p := &r.Progress
	seenWithout := !p.Parent.At.IsZero() && len(p.Parent.DS) == 0
	return p.Secured && r.DNSSEC.wantsDS() && seenWithout
}

// Advance moves to the next phase if the observations in Progress allow it.
func (r *Row) Advance(now time.Time) {
	d, parent := &r.DNSSEC, &r.Progress.Parent
	r.followProvider()
	r.followDS()
	until := r.WaitsUntil()
	expired := !until.IsZero() && !now.Before(until)
	waited := expired && r.serversReady(until)
	switch {
	case d.Phase == Publishing && waited && d.Moving():
		r.enter(MovingIn, now)
	case d.Phase == Publishing && waited && len(d.Keys) > 1:
		r.enter(SwitchingDS, now)
	case d.Phase == Publishing && waited:
		r.enter(AwaitingDS, now)
	case d.Phase == Introducing && waited:
		d.Active = d.Keys[len(d.Keys)-1].Tag()
		r.enter(SwitchingDS, now)
	case parent.At.After(d.Since.Time()):
		r.followParent(waited && !parent.At.Before(until), now)
	}
}

// followParent acts on a lookup from this phase. waited is set if it was made after the phase's wait.
func (r *Row) followParent(waited bool, now time.Time) {
	d := &r.DNSSEC
	p := d.Classify(r.Name, r.Progress.Parent.DS)
	moving := d.Moving()
	// Is any key but the active one still needed? A DS for no known key is ignored beside a good one,
	// unless it may be that of the other provider.
	needed := p.Other || p.Alien && (moving || !p.Active)
	// During a move, the other provider's DS makes resolvers expect signatures from the nodes too.
	providerExpects := p.Alien && moving && !r.hasLeft(now)
	expected := p.Active || p.Other || providerExpects
	switch {
	case d.Phase == AwaitingDS && p.Active:
		r.enter(Secure, now)
	case d.Phase == AwaitingDS && r.rulesOutDS():
		// The DS could now make a server's answers bogus, so withdraw the offer.
		r.enter(Publishing, now)
	case d.Phase == MovingIn && d.Leaving():
		// Only the user ends a move out. The new provider's DS may arrive at any time.
	case d.Phase == Secure && !p.Active && r.rulesOutDS():
		r.enter(Publishing, now)
	case d.Phase == Secure && !p.Active:
		r.enter(AwaitingDS, now)
	case (d.Phase == SwitchingDS || d.Phase == MovingIn) && !needed:
		r.enter(Retiring, now)
	case d.Phase == Retiring && needed && moving:
		r.enter(MovingIn, now)
	case d.Phase == Retiring && needed:
		r.enter(SwitchingDS, now)
	case d.Phase == Retiring && waited:
		d.retire()
		if p.Active {
			r.enter(Secure, now)
		} else {
			r.enter(AwaitingDS, now)
		}
	case d.Phase == RemovingDS && !expected:
		r.enter(Unsigning, now)
	case d.Phase == Unsigning && expected:
		r.enter(RemovingDS, now)
	case d.Phase == Unsigning && waited:
		*d = DNSSEC{}
		r.enter(Off, now)
	}
}

// retire removes the keys that no resolver needs. Those of another provider wait for the user.
func (d *DNSSEC) retire() {
	d.Keys = slices.DeleteFunc(d.Keys, func(k Key) bool { return k.Tag() != d.Active })
	switch {
	case d.Move == Withdrawn:
		d.ProviderKeys, d.Move = nil, Inward
	case d.Moving():
		d.Move = Arrived
	}
}

// OffersDS reports whether the parent should now have the DS of the active key.
func (r *Row) OffersDS() bool {
	d := &r.DNSSEC
	p := d.Classify(r.Name, r.Progress.Parent.DS)
	switch {
	case d.Phase == Off || d.Phase == RemovingDS || d.Phase == Unsigning:
		return false
	case d.Phase == MovingIn && !d.Leaving():
		// It is harmless beside the DS of the provider that serves the zone, but not on its own.
		return p.Active || p.Alien
	case d.Moving():
		return p.Active
	}
	return d.Phase != Publishing
}

// AllowsDS reports whether the parent can publish a DS set now without making the zone bogus.
func (s *State) AllowsDS(set []DS) bool {
	d := &s.DNSSEC
	p := d.Classify(s.Name, set)
	switch d.Phase {
	case Publishing, MovingIn:
		return len(d.ProviderKeys) > 0 && (p.Active || p.Alien)
	case SwitchingDS:
		return p.Active || p.Other
	case Off, RemovingDS, Unsigning:
		return false
	}
	return p.Active
}
