package zonedns

import (
	"slices"
	"time"
)

// Move is the direction in which a signed zone moves between the nodes and another provider.
type Move string

// The directions. They have a meaning only while the zone has keys of another provider.
const (
	Inward    Move = ""
	Outward   Move = "out"
	Withdrawn Move = "withdrawn" // like Inward, but its end removes the provider's keys
	Arrived   Move = "arrived"   // the zone has moved in, and nothing needs the provider's keys
)

// Moving reports whether resolvers may need both the zone's keys and those of another provider.
func (d *DNSSEC) Moving() bool { return len(d.ProviderKeys) > 0 && d.Move != Arrived }

// Leaving reports whether the zone moves to another provider.
func (d *DNSSEC) Leaving() bool { return d.Moving() && d.Move == Outward }

// Shown returns the phase as users see it. A move in either direction is stored as MovingIn, because
// nodes of release 4d88fc8 would publish a CDS in a phase that they do not know.
func (d *DNSSEC) Shown() Phase {
	if d.Phase == MovingIn && d.Leaving() {
		return MovingOut
	}
	return d.Phase
}

// direction returns the move that adding keys of another provider starts or continues.
func (r *Row) direction() Move {
	servedElsewhere := r.Progress.Delegation.Any(Server.Foreign) && !r.Progress.Delegation.Any(Server.Own)
	// This includes Secure, and a zone whose earlier move is only waiting for caches.
	onlyOwnDS := r.DNSSEC.Classify(r.Name, r.Progress.Parent.DS) == ParentKeys{Active: true}
	established := (r.DNSSEC.Phase == Secure || onlyOwnDS) && !servedElsewhere
	if r.DNSSEC.Leaving() || established {
		return Outward
	}
	return Inward
}

// RemoveProviderKeys drops the keys of another provider once no resolver can need them. During a move
// out, it turns the move back.
func (r *Row) RemoveProviderKeys(now time.Time) error {
	d := &r.DNSSEC
	switch {
	case !d.Signed():
		return ErrUnsigned
	case len(d.ProviderKeys) == 0 || d.Move == Withdrawn:
		return nil
	case d.Moving():
		d.Move = Withdrawn
	case r.Progress.Delegation.Any(Server.Foreign) && len(d.Keys) > 1:
		return ErrBusy
	case r.Progress.Delegation.Any(Server.Foreign) && d.Phase == Secure:
		// The provider has been delegated again since the zone arrived.
		d.Move, d.Phase = Withdrawn, MovingIn
	default:
		d.ProviderKeys, d.Move = nil, Inward
	}
	r.enter(d.Phase, now)
	return nil
}

// MoveStep is the next thing that a move needs. The steps follow model 2 of RFC 8901.
type MoveStep int

// The steps of a move, in order.
const (
	MoveUnobserved    MoveStep = iota // the parent or a delegated server could not be checked
	AddProviderKey                    // the other provider signs with a key that the nodes lack
	ShareKey                          // the other provider lacks the zone's key
	AddDS                             // the parent lacks the DS of the provider that takes over
	AwaitKeys                         // resolvers may hold DS or DNSKEY sets without the new key
	ChangeNameServers                 // the provider that hands over is still delegated
	AwaitDelegation                   // resolvers may still query that provider, or hold its answers
	RemoveDS                          // the parent still has that provider's DS
	AwaitDS                           // resolvers may still hold that DS
	MoveDone
)

// NextMove returns the next step of a zone in the phase MovingIn, and its end if it is a wait.
func (r *Row) NextMove(now time.Time) (step MoveStep, until time.Time) {
	d, p := &r.DNSSEC, &r.Progress
	oldDS, newDS := r.hasProviderDS(), d.Classify(r.Name, p.Parent.DS).Active
	oldDelegated := p.Delegation.Any(Server.Foreign)
	if d.Leaving() {
		oldDS, newDS = newDS, oldDS
		oldDelegated = p.Delegation.Any(Server.Own)
	}
	keysKnown := latest(p.SharedUntil, r.ParentSettledAt())
	forgotten := p.Delegation.SettledAt.Add(seconds(max(r.Head.MaxTTL, p.ProviderTTL)))
	switch {
	case p.Parent.At.IsZero() || p.Parent.Error != "" || p.Delegation.Gap() != "":
		return MoveUnobserved, time.Time{}
	case p.Delegation.Any(d.signsWithUnknownKey):
		return AddProviderKey, time.Time{}
	case p.Delegation.Any(d.lacksActiveKey) && (oldDS || !d.Leaving()):
		return ShareKey, time.Time{}
	case !newDS && len(p.Parent.DS) > 0:
		return AddDS, time.Time{}
	case oldDelegated && now.Before(keysKnown):
		return AwaitKeys, keysKnown
	case oldDelegated:
		return ChangeNameServers, time.Time{}
	case now.Before(forgotten):
		return AwaitDelegation, forgotten
	case oldDS || !d.Leaving():
		// A move in leaves the phase as soon as every other DS is gone.
		return RemoveDS, time.Time{}
	case now.Before(r.ParentSettledAt()):
		return AwaitDS, r.ParentSettledAt()
	}
	return MoveDone, time.Time{}
}

// hasLeft reports whether the zone has moved out, so that no resolver queries the nodes for it.
func (r *Row) hasLeft(now time.Time) bool {
	step, _ := r.NextMove(now)
	return r.DNSSEC.Leaving() && step > AwaitDelegation
}

func (r *Row) hasProviderDS() bool {
	for _, k := range r.DNSSEC.ProviderKeys {
		if slices.ContainsFunc(r.Progress.Parent.DS, func(ds DS) bool { return k.Matches(r.Name, ds) }) {
			return true
		}
	}
	return false
}

func (d *DNSSEC) lacksActiveKey(s Server) bool {
	return s.Foreign() && !slices.Contains(s.Keys, d.Active)
}

func (d *DNSSEC) signsWithUnknownKey(s Server) bool {
	known := slices.ContainsFunc(d.ProviderKeys, func(k DNSKEY) bool { return slices.Contains(s.Signers, k.Tag()) })
	return s.Foreign() && len(s.Signers) > 0 && !known
}

// followProvider notes how long resolvers may hold the other provider's DNSKEY set.
func (r *Row) followProvider() {
	d, p := &r.DNSSEC, &r.Progress
	if !d.Moving() {
		p.SharedUntil, p.ProviderTTL = time.Time{}, 0
		return
	}
	for _, s := range p.Delegation.Servers {
		if s.Foreign() {
			p.ProviderTTL = min(max(p.ProviderTTL, s.KeyTTL), maxCacheTTL)
		}
	}
	switch {
	case p.Delegation.Any(d.lacksActiveKey):
		p.SharedUntil = time.Time{}
	case p.SharedUntil.IsZero() && p.Delegation.Gap() == "":
		p.SharedUntil = p.Delegation.At.Add(seconds(p.ProviderTTL))
	}
}
