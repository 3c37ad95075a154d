package zonedns

import (
	"bytes"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/internal/sys/watch"
	"github.com/guardyn-edge/guardyn/zone"
)

// Served is a State with its secrets decrypted. It is immutable.
type Served struct {
	State
	// Signers holds the keys that the node could decrypt, with the active one first. If the zone is
	// signed and there are none, the node must not answer without signatures.
	Signers []Signer
	// Secrets holds the secrets of the TSIG keys that the node could decrypt, by name.
	Secrets map[zone.Name][]byte
	// Err is set if a key or secret is missing from those.
	Err error
	// Prepared is where the DNS server keeps what it derives from this value.
	Prepared atomic.Value

	// received is the Head before the node's own renewals.
	received Head
	holds    atomic.Pointer[heldZone]
}

// Signer is a key that the node can sign with. A key keeps its Private pointer from one Served to the
// next.
type Signer struct {
	DNSKEY
	Private *ecdsa.PrivateKey
}

type heldZone struct {
	zone  *zone.Zone
	holds bool
}

// Holds reports whether z has the content that the head's serial stands for.
func (s *Served) Holds(z *zone.Zone) bool {
	h := s.holds.Load()
	if h == nil || h.zone != z {
		h = &heldZone{z, z.ID == s.Zone && ContentHash(z) == s.Head.Content}
		s.holds.Store(h)
	}
	return h.holds
}

// open decrypts the secrets of s, and reuses those that old, which may be nil, already has.
func open(s *State, old *Served, secrets Secrets) *Served {
	if old == nil {
		old = new(Served)
	}
	out := &Served{State: *s, received: s.Head, Secrets: map[zone.Name][]byte{}}
	for _, k := range s.DNSSEC.Keys {
		signer := Signer{DNSKEY: k.DNSKEY}
		var err error
		if i := slices.IndexFunc(old.Signers, func(o Signer) bool { return bytes.Equal(o.PublicKey, k.PublicKey) }); i >= 0 {
			signer.Private = old.Signers[i].Private
		}
		if signer.Private == nil || old.Err != nil || !slices.ContainsFunc(old.DNSSEC.Keys, func(o Key) bool { return o.Sealed == k.Sealed }) {
			var private *ecdsa.PrivateKey
			if private, err = k.Open(secrets); signer.Private == nil {
				signer.Private = private
			}
		}
		if err != nil {
			out.Err = errors.Join(out.Err, fmt.Errorf("DNSSEC key %d: %w", k.Tag(), err))
		}
		switch {
		case signer.Private == nil:
		case k.Tag() == s.DNSSEC.Active:
			out.Signers = slices.Insert(out.Signers, 0, signer)
		default:
			out.Signers = append(out.Signers, signer)
		}
	}
	for _, k := range s.Access {
		was := old.AccessKey(k.Name)
		if secret := old.Secrets[k.Name]; secret != nil && was.Created == k.Created {
			if out.Secrets[k.Name] = secret; was.Sealed == k.Sealed && old.Err == nil {
				continue
			}
		}
		if secret, err := secrets.Unseal(k.Sealed); err != nil {
			out.Err = errors.Join(out.Err, fmt.Errorf("TSIG key %s: %w", k.Name, err))
		} else {
			out.Secrets[k.Name] = secret
		}
	}
	return out
}

// Table holds the states that a node serves. The zero value is empty. It is safe for concurrent use.
// Get, Awaiting and Fleet accept a nil receiver, and do not allocate or lock.
type Table struct {
	used     atomic.Bool
	awaiting atomic.Bool
	fleet    atomic.Pointer[Fleet]
	fenced   atomic.Bool
	cookies  atomic.Pointer[CookieSecrets]
	version  watch.Value[int]
	observed watch.Value[int]

	mu     sync.Mutex // held while writing
	shards [256]atomic.Pointer[map[string]*Served]
	seen   map[secondary]Observation // not yet taken
	now    time.Time                 // of the last Renew
}

var shardSeed = maphash.MakeSeed()

func (t *Table) shard(apex string) *atomic.Pointer[map[string]*Served] {
	return &t.shards[maphash.String(shardSeed, apex)%uint64(len(t.shards))]
}

// Get returns the state of the zone with the given apex in wire format, or nil.
func (t *Table) Get(apex string) *Served {
	if t == nil || !t.used.Load() {
		return nil
	}
	if m := t.shard(apex).Load(); m != nil {
		return (*m)[apex]
	}
	return nil
}

// Apex returns name in wire format.
func Apex(name zone.Name) string {
	var buf [256]byte
	n, _ := dns.PackDomainName(name.String()+".", buf[:], 0, nil, false) // a Name is valid
	return string(buf[:n])
}

// ErrDiverged means that a state would undo part of the one that it replaces. The control plane's
// database has then lost that one, as in a restore.
var ErrDiverged = errors.New("the control plane has lost the newer DNS state that this node holds")

// Put installs s, which must not be modified afterwards. A secret that cannot be decrypted only sets
// Served.Err.
func (t *Table) Put(s *State, secrets Secrets) error {
	apex := Apex(s.Name)
	served := open(s, t.Get(apex), secrets)
	t.mu.Lock()
	defer t.mu.Unlock()
	served.Head = s.Head.Renewed(t.now)
	old := t.Get(apex)
	if old != nil && (!s.Descends(&old.State) || !SerialAfter(served.Head.Serial, old.Head.Serial)) {
		return ErrDiverged
	}
	t.store(apex, served)
	return nil
}

// Renew brings the heads to a time (see Head.Renewed), also those of later calls of Put.
func (t *Table) Renew(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.now = now
	for s := range t.All() {
		head := s.received.Renewed(now)
		if head.Serial == s.Head.Serial {
			continue
		}
		renewed := &Served{State: s.State, Signers: s.Signers, Secrets: s.Secrets, Err: s.Err, received: s.received}
		renewed.Head = head
		t.store(Apex(s.Name), renewed)
	}
}

// store needs t.mu.
func (t *Table) store(apex string, served *Served) {
	m := map[string]*Served{}
	if was := t.shard(apex).Load(); was != nil {
		m = maps.Clone(*was)
	}
	m[apex] = served
	t.shard(apex).Store(&m)
	t.used.Store(true)
	t.version.Store(new(int))
}

// All returns every state, in no particular order.
func (t *Table) All() iter.Seq[*Served] {
	return func(yield func(*Served) bool) {
		for i := 0; i < len(t.shards) && t.used.Load(); i++ {
			if m := t.shards[i].Load(); m != nil {
				for _, s := range *m {
					if !yield(s) {
						return
					}
				}
			}
		}
	}
}

// Changed returns a channel that is closed at the next Put or Touch.
func (t *Table) Changed() <-chan struct{} { return t.version.Changed(t.version.Load()) }

// Version returns a pointer that changes with each Put and Touch.
func (t *Table) Version() *int { return t.version.Load() }

// Touch closes the channels of Changed. The node calls it after it has swapped its view.
func (t *Table) Touch() { t.version.Store(new(int)) }

type secondary struct {
	zone    zone.Name
	address netip.AddrPort
}

// SawSecondary records an observation for the next report, and closes the channels of Observed.
func (t *Table) SawSecondary(name zone.Name, address netip.AddrPort, o Observation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.seen == nil {
		t.seen = map[secondary]Observation{}
	}
	t.seen[secondary{name, address}] = o
	t.observed.Store(new(int))
}

// Observed returns a channel that is closed at the next SawSecondary.
func (t *Table) Observed() <-chan struct{} { return t.observed.Changed(t.observed.Load()) }

// Observations returns up to MaxReportItems observations that have not been reported.
func (t *Table) Observations() (all []SecondaryReport) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, o := range t.seen {
		if all = append(all, SecondaryReport{k.zone, k.address, o}); len(all) == MaxReportItems {
			break
		}
	}
	return all
}

// Reported forgets observations, unless newer ones have replaced them.
func (t *Table) Reported(all []SecondaryReport) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range all {
		if k := (secondary{r.Zone, r.Address}); t.seen[k] == r.Observation {
			delete(t.seen, k)
		}
	}
}

// Awaiting reports whether the node may lack the state of a signed zone. It must then answer no query.
func (t *Table) Awaiting() bool { return t != nil && t.awaiting.Load() }

// SetAwaiting sets the result of Awaiting.
func (t *Table) SetAwaiting(awaiting bool) { t.awaiting.Store(awaiting) }

// Fleet is the DNS state that belongs to no zone. It is immutable.
type Fleet struct {
	// Addresses are those of the healthy nodes, sorted. There are at most MaxAddresses of each family.
	Addresses []netip.Addr `json:"addresses"`
}

// Fleet returns the state of the fleet, or nil. The pointer changes only in SetFleet.
func (t *Table) Fleet() *Fleet {
	if t == nil {
		return nil
	}
	return t.fleet.Load()
}

// Fenced reports whether this node must leave its own addresses out of the fleet's. t may be nil.
func (t *Table) Fenced() bool { return t != nil && t.fenced.Load() }

// SetFenced sets the result of Fenced.
func (t *Table) SetFenced(fenced bool) { t.fenced.Store(fenced) }

// SetFleet replaces the state of the fleet.
func (t *Table) SetFleet(f *Fleet) { t.fleet.Store(f) }

// CookieSecrets are the keys of server cookies (RFC 9018 §5). Previous is zero until Current changes.
type CookieSecrets struct{ Current, Previous [16]byte }

// CookieSecrets returns the secrets that the fleet shares, or nil if the node has not received any.
// It accepts a nil receiver.
func (t *Table) CookieSecrets() *CookieSecrets {
	if t == nil {
		return nil
	}
	return t.cookies.Load()
}

// SetCookieSecret makes secret the current one. It must not be called concurrently with itself.
func (t *Table) SetCookieSecret(secret [16]byte) {
	switch old := t.cookies.Load(); {
	case old == nil:
		t.cookies.Store(&CookieSecrets{Current: secret})
	case old.Current != secret:
		t.cookies.Store(&CookieSecrets{Current: secret, Previous: old.Current})
	}
}
