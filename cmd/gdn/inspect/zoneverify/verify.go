// Package zoneverify compares a saved zone with the answers of another provider's name server.
package zoneverify

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/nameserver"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// maxInFlight limits the concurrent queries.
	maxInFlight = 8
	// maxFailures is how many consecutive queries may fail before the comparison stops.
	maxFailures = 16
)

// Options says which server to query, and how.
type Options struct {
	Address string // HOST:PORT
	// Timeout applies to each attempt at a query.
	Timeout time.Duration
	// Rate limits the queries per second, not counting retries. Zero means no limit.
	Rate int
	// Names lists further names to look for at the provider.
	Names []zone.Name
	// Progress is called after each query, never concurrently.
	Progress func(done, total int)
	// Saved returns another saved zone, or nil if there is none with that apex. Resolve returns the
	// addresses of a name outside the saved zones. Both are used for the targets of aliases.
	Saved   func(ctx context.Context, apex zone.Name) (*zone.Zone, error)
	Resolve func(context.Context, zone.Name, zone.RRType) ([]netip.Addr, error)
}

// Run compares the normalised zone z with the server's answers. It returns a [*nameserver.Error] if
// the server does not serve the zone or stops responding.
func Run(ctx context.Context, z *zone.Zone, o Options) (*Report, error) {
	s, err := compile(z)
	if err != nil {
		return nil, err
	}
	address, err := nameserver.Locate(ctx, o.Address, z.Name, o.Timeout)
	if err != nil {
		return nil, err
	}
	p := &provider{Options: o, saved: s, questions: s.questions(o.Names), sets: map[key]recordSet{}, failed: map[key]error{}}
	if err := p.queryAll(ctx, address); err != nil {
		return nil, err
	}
	report := compare(s, p)
	if err := checkAliases(ctx, s, o, report); err != nil {
		return nil, err
	}
	return report, nil
}

// provider collects the server's answers.
type provider struct {
	Options
	saved     *saved
	questions []key

	mu             sync.Mutex
	sets           map[key]recordSet // includes the CNAME, DNAME and NS sets that other queries revealed
	failed         map[key]error
	done, failures int
}

func (p *provider) queryAll(ctx context.Context, address string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	queue := make(chan key)
	var workers sync.WaitGroup
	for range maxInFlight {
		workers.Go(func() {
			c := &nameserver.Client{Address: address, Timeout: p.Timeout}
			defer c.Close()
			for q := range queue {
				found, set, err := p.query(ctx, c, q)
				if err := p.record(q, found, set, err); err != nil {
					cancel(err)
				}
			}
		})
	}
	pace := time.NewTicker(max(time.Second/time.Duration(max(p.Rate, 1)), 1))
	defer pace.Stop()
	for _, q := range p.questions {
		if p.Rate > 0 {
			select {
			case <-pace.C:
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			break
		}
		queue <- q
	}
	close(queue)
	workers.Wait()
	return context.Cause(ctx)
}

// record stores the result of the query q. It returns an error if the comparison must stop.
func (p *provider) record(q, found key, set recordSet, err error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done++
	p.Progress(p.done, len(p.questions))
	if err == nil {
		p.failures = 0
		if _, known := p.sets[found]; len(set.data) > 0 && (found == q || !known) {
			p.sets[found] = set
		}
		return nil
	}
	p.failed[q] = err
	if p.failures++; p.failures < maxFailures {
		return nil
	}
	return &nameserver.Error{
		Cause: fmt.Sprintf("%s stopped answering after %d of %d queries: %s", p.Address, p.done-p.failures, len(p.questions), err),
		Fix:   "the server may limit queries; try a lower --rate, or another of the provider's name servers",
	}
}

// query returns the set that the server has for q, or the DNAME, CNAME or delegation that it
// returns instead.
func (p *provider) query(ctx context.Context, c *nameserver.Client, q key) (key, recordSet, error) {
	r, err := c.Query(ctx, q.name, q.rrtype)
	if errors.Is(err, nameserver.RcodeError(dns.RcodeNotImplemented)) && len(p.saved.answer(q).data) == 0 {
		return q, recordSet{}, nil // a server has no records of a type that it does not implement
	}
	if err != nil {
		return q, recordSet{}, err
	}
	// enclosing finds a record at or above the name, and within the zone.
	enclosing := func(section []dns.RR, t zone.RRType, except zone.Name) (key, bool) {
		for _, rr := range section {
			if k := keyOf(rr); k.rrtype == t && k.name != except && k.name.Under(p.saved.apex) && q.name.Under(k.name) {
				return k, true
			}
		}
		return key{}, false
	}
	found, section := q, r.Answer
	alias := key{q.name, zone.TypeCNAME}
	if cut, ok := enclosing(r.Ns, zone.TypeNS, p.saved.apex); ok && len(r.Answer) == 0 && !r.Authoritative {
		found, section = cut, r.Ns
		if p.saved.isGlue(q) {
			found, section = q, r.Extra
		}
	} else if !r.Authoritative {
		return q, recordSet{}, errors.New("the response is not authoritative")
	} else if dname, ok := enclosing(r.Answer, zone.TypeDNAME, q.name); ok {
		found = dname
	} else if slices.ContainsFunc(r.Answer, func(rr dns.RR) bool { return keyOf(rr) == alias }) {
		found = alias
	} else if child, ok := enclosing(r.Ns, zone.TypeSOA, p.saved.apex); ok && q.rrtype != zone.TypeNS {
		// The server also has the child zone, so it sends no referral.
		return p.query(ctx, c, key{child.name, zone.TypeNS})
	}
	set, err := collect(section, found)
	return found, set, err
}
