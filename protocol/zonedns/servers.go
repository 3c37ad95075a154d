package zonedns

import (
	"errors"
	"slices"
	"time"
)

// This file compares the delegated servers with a zone's keys.

// The errors of Vouch.
var (
	ErrNoServerWait = errors.New("the phase does not wait for name servers; gdn dnssec status shows what it waits for")
	ErrKeysMissing  = errors.New("a delegated name server answers without the zone's keys; gdn dnssec status names it")
)

// carries reports whether a server answers as a node in the current phase does.
func (d *DNSSEC) carries(s Server) bool {
	for _, k := range d.Keys {
		if !slices.Contains(s.Anchors, k.Tag()) {
			return false
		}
	}
	for _, k := range d.ProviderKeys {
		if !slices.Contains(s.Keys, k.Tag()) {
			return false
		}
	}
	return slices.Contains(s.Signers, d.Active)
}

// preparesMove reports whether the phase only publishes another provider's keys. That provider may
// still be delegated, and the end of the phase is harmless whatever it serves.
func (d *DNSSEC) preparesMove() bool { return d.Phase == Publishing && d.Moving() }

// needsServers reports whether the phase can end only once every delegated server has reached it.
func (d *DNSSEC) needsServers() bool {
	switch d.Phase {
	case Publishing:
		return !d.Moving()
	case Introducing, Retiring:
		return true
	}
	return false
}

// checkedInPhase reports whether the last check of the delegation began in the current phase.
func (r *Row) checkedInPhase() bool { return r.Progress.Delegation.At.After(r.DNSSEC.Since.Time()) }

// Lacking returns the delegated servers that were seen to answer without the keys of the phase.
func (r *Row) Lacking() []string {
	d := &r.DNSSEC
	if !r.checkedInPhase() {
		return nil
	}
	return r.Progress.Delegation.Names(func(s Server) bool {
		if d.preparesMove() && s.Foreign() {
			return false
		}
		return s.Answered() && !d.carries(s)
	})
}

// Vouched reports whether an operator answers for the servers that cannot be checked in this phase.
func (r *Row) Vouched() bool { return r.DNSSEC.Signed() && r.Progress.Vouched == r.DNSSEC.Since }

// Vouch lets the phase end without the servers that cannot be checked.
func (r *Row) Vouch() error {
	switch {
	case !r.DNSSEC.Signed():
		return ErrUnsigned
	case !r.DNSSEC.needsServers():
		return ErrNoServerWait
	case r.Lacking() != nil:
		return ErrKeysMissing
	}
	r.Progress.Vouched = r.DNSSEC.Since
	return nil
}

// Unchecked says why the phase lacks an observation that it needs. It is empty if it lacks none, or
// if the phase's first check is still to come.
func (r *Row) Unchecked() string {
	if !r.DNSSEC.needsServers() || r.Vouched() || !r.checkedInPhase() {
		return ""
	}
	return r.Progress.Delegation.Gap()
}

// rulesOutDS reports whether the delegation no longer allows the first DS record. A server that does not
// serve the zone now may return with an unsigned copy, unless it is a node or secondary that is only down.
func (r *Row) rulesOutDS() bool {
	if r.Lacking() != nil {
		return true
	}
	// An operator has answered for the servers that the control plane cannot see.
	if r.Progress.Vouched != 0 || !r.checkedInPhase() {
		return false
	}
	d := r.Progress.Delegation
	isDoubtful := func(s Server) bool {
		wasOwn := slices.Contains(d.Known, KnownServer{Name: s.Name, Own: true})
		return s.Finding == Lame || (s.Silent && !wasOwn)
	}
	return d.State() == NotDelegated || d.Any(isDoubtful)
}

// serversReady reports whether the delegated servers allow the phase to end, in a check that began
// at since or later.
func (r *Row) serversReady(since time.Time) bool {
	if !r.DNSSEC.needsServers() && !r.DNSSEC.preparesMove() {
		return true
	}
	recent := r.checkedInPhase() && !r.Progress.Delegation.At.Before(since)
	return recent && r.Lacking() == nil && r.Unchecked() == ""
}

// Reach starts the phase's wait for caches once the delegated servers have reached the phase, and
// confirmed is true, which means that nodes and notified secondaries have too.
func (r *Row) Reach(confirmed bool, now time.Time) {
	p := &r.Progress
	ready := r.serversReady(time.Time{})
	switch {
	case !ready && r.Lacking() != nil:
		// Resolvers still receive the earlier answers. Mere silence does not restart the wait.
		p.ReachedAt = time.Time{}
	case ready && confirmed && p.ReachedAt.IsZero():
		p.ReachedAt = now
	}
}

// AwaitsRefresh reports whether the phase must allow for a secondary that polls and cannot be seen.
func (r *Row) AwaitsRefresh() bool {
	polls := slices.ContainsFunc(r.Access, func(k AccessKey) bool { return k.Transfer && len(k.Notify) == 0 })
	unseen := r.Vouched() || (r.DNSSEC.preparesMove() && r.Progress.Delegation.State() != Delegated)
	return polls && unseen
}

// Bogus returns the delegated servers whose answers can fail validation with the parent's DS set.
func (r *Row) Bogus() []string {
	delegation, set := r.Progress.Delegation, r.Progress.Parent.DS
	if !r.DNSSEC.Signed() || len(set) == 0 {
		return nil
	}
	valid := func(s Server) bool {
		anchored := slices.ContainsFunc(set, func(ds DS) bool { return slices.Contains(s.Anchors, ds.Tag) })
		return anchored && len(s.Signers) > 0
	}
	return delegation.Names(func(s Server) bool {
		// A resolver can get the DNSKEY set from one server, and records from another.
		lacksSigner := delegation.Any(func(other Server) bool { return valid(other) && !overlap(other.Signers, s.Keys) })
		return s.Answered() && (!valid(s) || lacksSigner)
	})
}

func overlap(a, b []uint16) bool {
	return slices.ContainsFunc(a, func(tag uint16) bool { return slices.Contains(b, tag) })
}
