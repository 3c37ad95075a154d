package zoneverify

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/edge/rrset"
	"github.com/guardyn-edge/guardyn/zone"
)

// aliasChain is the number of names that a node follows to flatten an alias.
const aliasChain = 16

// targets finds out whether alias targets have addresses.
type targets struct {
	Options

	mu    sync.Mutex
	zones map[zone.Name]*saved // nil for a name that is not a saved zone
}

// checkAliases adds a finding to r for each alias whose target has no address, or cannot be resolved.
func checkAliases(ctx context.Context, s *saved, o Options, r *Report) error {
	t := &targets{Options: o, zones: map[zone.Name]*saved{s.apex: s}}
	aliases := s.compiled.Aliases()
	found, failures := make([]bool, len(aliases)), make([]error, len(aliases))
	var workers sync.WaitGroup
	for w := range maxInFlight {
		workers.Go(func() {
			for i := w; i < len(aliases) && ctx.Err() == nil; i += maxInFlight {
				found[i], failures[i] = t.resolves(ctx, &aliases[i])
			}
		})
	}
	workers.Wait()
	for i, a := range aliases {
		switch k := (key{a.Record.Name, zone.TypeALIAS}); {
		case found[i]:
		case failures[i] != nil:
			add(&r.Warnings, "alias_unchecked", k, nil, []string{a.Record.Content})
			r.Warnings[len(r.Warnings)-1].Message += fmt.Sprintf(" of %s: %v; try other --alias-resolvers", k.name, failures[i])
		default:
			add(&r.Differences, "alias_no_address", k, nil, []string{a.Record.Content})
			r.Expected = slices.DeleteFunc(r.Expected, func(f Finding) bool { return f.Code == "alias" && f.Name == k.name.String() })
		}
	}
	return context.Cause(ctx)
}

// resolves reports whether the alias has an address of any type that it serves.
func (t *targets) resolves(ctx context.Context, a *rrset.Alias) (found bool, failure error) {
	for _, rrtype := range []zone.RRType{zone.TypeA, zone.TypeAAAA} {
		if !a.Serves(uint16(rrtype)) {
			continue
		}
		if found, err := t.hasAddress(ctx, a.Target, rrtype); found {
			return true, nil
		} else if err != nil {
			failure = err
		}
	}
	return false, failure
}

// hasAddress follows a name in wire format through the saved zones, and then asks the resolver.
func (t *targets) hasAddress(ctx context.Context, wire []byte, rrtype zone.RRType) (bool, error) {
	var buf [rrset.MaxName]byte
	for range aliasChain {
		name := nameOf(wire)
		s, err := t.zoneOf(ctx, name)
		if err != nil || name.IsZero() {
			return false, err
		}
		if s == nil || s.match(name).Kind == rrset.Referral {
			addresses, err := t.Resolve(ctx, name, rrtype)
			return len(addresses) > 0, err
		}
		m := s.match(name)
		cname, isCNAME := s.compiled.Set(m.Node, uint16(zone.TypeCNAME))
		switch next := s.compiled.AliasFor(m.Node, uint16(rrtype)); {
		case m.Kind == rrset.NXDomain:
			return false, nil
		case m.Kind == rrset.Redirect:
			wire, _, _ = s.compiled.Substitute(&buf, wire, len(s.relative(name)), m.Node) // nil if it is too long
		case next != nil:
			wire = next.Target
		case isCNAME:
			wire = cname.Target()
		default:
			_, ok := s.compiled.Set(m.Node, uint16(rrtype))
			return ok || s.compiled.Proxied(m.Node), nil
		}
	}
	return false, nil
}

// zoneOf returns the closest saved zone that contains n, or nil.
func (t *targets) zoneOf(ctx context.Context, n zone.Name) (*saved, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ; !n.IsZero(); n = n.Parent() {
		s, known := t.zones[n]
		if !known && n.IsPlain() && !n.IsWildcard() {
			z, err := t.Saved(ctx, n)
			if err == nil && z != nil {
				s, err = compile(z)
			}
			if err != nil {
				return nil, err
			}
			t.zones[n] = s
		}
		if s != nil {
			return s, nil
		}
	}
	return nil, nil
}

// nameOf converts a name in wire format. It returns the zero Name for the root or an invalid name.
func nameOf(wire []byte) zone.Name {
	text, _, _ := dns.UnpackDomainName(wire, 0)
	n, _ := zone.ParseOwner(text)
	return n
}
