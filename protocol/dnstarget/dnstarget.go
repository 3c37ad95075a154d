// Package dnstarget asks a recursive resolver whether the target of a CNAME, MX or NS record exists.
package dnstarget

import (
	"context"
	"slices"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// State is what a resolver knows of a name.
type State int

// The states of a name.
const (
	Unknown State = iota
	Missing
	NoAddress // it may have other records, as a DKIM key does
	HasAddress
)

// Result is the outcome of a lookup.
type Result struct {
	State State
	// Via holds the targets of the CNAME records that the resolver followed.
	Via []zone.Name
	// Err says why the state is Unknown.
	Err error
}

// Suits reports whether the name is known to work as the target of a record of type t.
func (r Result) Suits(t zone.RRType) bool {
	return r.State == HasAddress || (r.State == NoAddress && t == zone.TypeCNAME)
}

// Lack describes a name whose state is Missing or NoAddress.
func (r Result) Lack() string {
	if r.State == Missing {
		return "does not exist"
	}
	return "has no address"
}

// Resolve returns a recursive resolver's NOERROR or NXDOMAIN response.
type Resolve func(ctx context.Context, name string, qtype uint16) (*dns.Msg, error)

// LookUp sends up to two queries for a name.
func LookUp(ctx context.Context, resolve Resolve, name string) Result {
	result := Result{State: Missing}
	for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA} {
		m, err := resolve(ctx, name, qtype)
		if err != nil {
			return Result{Err: err}
		}
		for _, rr := range m.Answer {
			if rr.Header().Rrtype == qtype {
				return Result{State: HasAddress}
			}
			if cname, ok := rr.(*dns.CNAME); ok {
				target, _ := zone.ParseName(cname.Target) // no zone has the zero name
				result.Via = append(result.Via, target)
			}
		}
		// Some servers return NXDOMAIN for a missing type, so both responses must agree.
		if m.Rcode != dns.RcodeNameError && !slices.ContainsFunc(m.Ns, deniesName) {
			result.State = NoAddress
		}
	}
	return result
}

// deniesName recognises compact denial of existence, which uses NOERROR for a missing name.
func deniesName(rr dns.RR) bool {
	nsec, ok := rr.(*dns.NSEC)
	return ok && slices.Contains(nsec.TypeBitMap, dns.TypeNXNAME)
}
