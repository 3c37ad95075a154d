package zonedns

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/zone"
)

var (
	apex  = must(zone.ParseName("example.com"))
	start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// keyMaker returns a source of keys without private halves.
func keyMaker() func() (Key, error) {
	var n byte
	return func() (Key, error) {
		n++
		return Key{DNSKEY: DNSKEY{Flags: 257, Algorithm: 13, PublicKey: []byte{n}}}, nil
	}
}

func zoneWithTTL(ttl uint32) *zone.Zone {
	return &zone.Zone{ID: "z", Name: apex, Records: []zone.Record{{Name: apex, Type: zone.TypeA, Content: "192.0.2.1", TTL: ttl}}}
}

func activation(z *zone.Zone, epoch, generation uint64) Activation {
	return Activation{Zone: z, Content: ContentHash(z), Epoch: epoch, Generation: generation}
}

const (
	hour = 3600
	day  = 24 * hour
)

// asServed returns what a check finds at a node that has d.
func asServed(d DNSSEC) Server {
	s := Server{Name: "ns1.platform.test", Finding: Current, Signers: []uint16{d.Active}}
	for _, k := range d.Keys {
		s.Keys, s.Anchors = append(s.Keys, k.Tag()), append(s.Anchors, k.Tag())
	}
	for _, k := range d.ProviderKeys {
		s.Keys = append(s.Keys, k.Tag())
	}
	return s
}

// observe does what the control plane does once all nodes have the phase, if only they are delegated.
func (r *Row) observe(now time.Time, ds ...DS) {
	r.observeServers(now, 0, []Server{asServed(r.DNSSEC)}, ds...)
}

// observeServers is like observe for any delegation, whose NS records have the given TTL.
func (r *Row) observeServers(now time.Time, ttl uint32, servers []Server, ds ...DS) {
	since := r.DNSSEC.Since
	check := Delegation{At: now, Servers: servers, TTL: ttl}
	check.Continue(r.Progress.Delegation)
	r.Progress.Delegation = check
	r.Progress.Parent.Observe(ds, day, now)
	r.Reach(true, now)
	if r.Advance(now); r.DNSSEC.Since != since {
		r.Progress.ReachedAt = time.Time{}
	}
}

func (r *Row) activeDS() DS {
	return r.DNSSEC.Keys[slices.IndexFunc(r.DNSSEC.Keys, func(k Key) bool { return k.Tag() == r.DNSSEC.Active })].DS(apex)
}

func TestWaitingTimes(t *testing.T) {
	r, now, newKey := &Row{State: State{Name: apex}}, start, keyMaker()
	r.Follow(activation(zoneWithTTL(2*day), 1, 1), now)
	r.Follow(activation(zoneWithTTL(2*hour), 1, 2), now)
	lasts := func(p Phase, want time.Duration, ds ...DS) {
		t.Helper()
		began := now
		for ; r.DNSSEC.Phase == p && now.Sub(began) < 100*time.Hour; r.observe(now, ds...) {
			now = now.Add(time.Minute)
		}
		if got := now.Sub(began); got < want || got > want+time.Minute {
			t.Fatalf("phase %s lasted %s, want %s; it is now %s", p, got, want, r.DNSSEC.Phase)
		}
	}
	const forever = 100 * time.Hour
	if err := r.Roll(newKey, now); !errors.Is(err, ErrUnsigned) {
		t.Errorf("rolling no key: %v", err)
	}
	_ = r.Enable(newKey, nil, now)
	if err := r.Roll(newKey, now); !errors.Is(err, ErrBusy) {
		t.Errorf("rolling an unpublished key: %v", err)
	}
	lasts(Publishing, 48*time.Hour) // resolvers may still have the longer TTL
	lasts(AwaitingDS, forever)
	old := r.activeDS()
	lasts(AwaitingDS, 0, old)
	_ = r.Roll(newKey, now)
	lasts(Introducing, time.Hour, old)
	next := r.activeDS()
	lasts(SwitchingDS, forever, old, next)
	lasts(SwitchingDS, forever, DS{Tag: 1, Algorithm: 13, DigestType: 2, Digest: "00"})
	lasts(SwitchingDS, 0, next)
	lasts(Retiring, 25*time.Hour, next)
	r.Disable(now)
	lasts(RemovingDS, forever, next)
	lasts(RemovingDS, 0)
	lasts(Unsigning, 25*time.Hour)
	if r.DNSSEC.Signed() {
		t.Errorf("the zone still has keys: %+v", r.DNSSEC)
	}
}

func TestNoWaitEndsWithoutNodesAndParent(t *testing.T) {
	for _, p := range SignedPhases() {
		r := &Row{State: State{Name: apex}}
		_ = r.Enable(keyMaker(), nil, start)
		r.DNSSEC.Phase = p
		if r.Advance(start.AddDate(1, 0, 0)); r.DNSSEC.Phase != p {
			t.Errorf("%s became %s without any observation", p, r.DNSSEC.Phase)
		}
	}
}

func TestMoveIn(t *testing.T) {
	r, now := &Row{State: State{Name: apex}}, start
	r.Follow(activation(zoneWithTTL(hour), 1, 1), now)
	theirs := must(ParseDNSKEY(apex, "257 3 8 AwEAAQ=="))
	_ = r.Enable(keyMaker(), []DNSKEY{theirs, theirs}, now)
	step := func(want Phase, providerKeys int, ds ...DS) {
		t.Helper()
		for range 100 {
			now = now.Add(time.Hour)
			r.observe(now, ds...)
		}
		// A CDS would make the parent drop the other provider's DS.
		cds, _ := r.DNSSEC.ForParent()
		if r.DNSSEC.Phase != want || len(r.DNSSEC.ProviderKeys) != providerKeys || len(cds) != 1-providerKeys {
			t.Fatalf("got %+v with %d CDS, want %s", r.DNSSEC, len(cds), want)
		}
	}
	step(MovingIn, 1, theirs.DS(apex))
	step(MovingIn, 1, theirs.DS(apex), r.activeDS())
	step(Secure, 1, r.activeDS())
	_ = r.RemoveProviderKeys(now)
	step(Secure, 0, r.activeDS())
}

// cached remembers the values that a resolver may still hold.
type cached[T any] []entry[T]

type entry[T any] struct {
	value T
	until time.Time
}

func (c *cached[T]) add(now time.Time, ttl uint32, value T) {
	*c = slices.DeleteFunc(*c, func(e entry[T]) bool { return !e.until.After(now) })
	*c = append(*c, entry[T]{value, now.Add(seconds(ttl))})
}

// Users act at random, a secondary lags without reporting it, and the parent follows the CDS late.
// Every combination of cached DS, DNSKEY and data must validate.
func TestResolversAlwaysValidate(t *testing.T) {
	seen := map[Phase]bool{}
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		r, now, newKey, ttl := &Row{State: State{Name: apex}}, start, keyMaker(), uint32(hour)
		r.Follow(activation(zoneWithTTL(ttl), 1, 1), now)
		var lagging DNSSEC
		var parent []DS
		var ds cached[uint16]       // the key that the DS refers to, or 0
		var dnskey cached[[]uint16] // the keys of the set
		var data cached[uint16]     // the key that signed it, or 0
		for generation := range uint64(1500) {
			now = now.Add(time.Duration(20+random.IntN(200)) * time.Minute)
			since := r.DNSSEC.Since
			switch n := random.IntN(120); {
			case n < 3:
				_ = r.Enable(newKey, nil, now)
			case n < 7:
				_ = r.Roll(newKey, now)
			case n < 8:
				r.Disable(now)
			case n < 14:
				ttl = []uint32{60, hour, 6 * hour, 2 * day}[random.IntN(4)]
				r.Follow(activation(zoneWithTTL(ttl), 1, generation+2), now)
			case n < 40:
				if keys, remove := r.DNSSEC.ForParent(); remove {
					parent = nil
				} else if keys != nil {
					parent = []DS{keys[0].DS(apex)}
				}
			}
			if r.DNSSEC.Since != since {
				r.Progress.ReachedAt = time.Time{}
			}
			if random.IntN(3) == 0 {
				lagging = r.DNSSEC
				lagging.Keys = slices.Clone(lagging.Keys)
			}
			r.observeServers(now, day, []Server{asServed(r.DNSSEC), asServed(lagging)}, parent...)
			seen[r.DNSSEC.Phase] = true

			ds.add(now, day, append(parent, DS{})[0].Tag)
			for _, served := range []DNSSEC{r.DNSSEC, lagging} {
				var tags []uint16
				for _, k := range served.Keys {
					tags = append(tags, k.Tag())
				}
				dnskey.add(now, KeyTTL, tags)
				data.add(now, ttl, served.Active)
			}
			for _, d := range ds {
				for _, set := range dnskey {
					for _, signer := range data {
						if d.value != 0 && (!slices.Contains(set.value, d.value) || !slices.Contains(set.value, signer.value)) {
							t.Fatalf("seed %d, step %d, %s: DS %d, DNSKEY %v, data signed by %d", seed, generation, r.DNSSEC.Phase, d.value, set.value, signer.value)
						}
					}
				}
			}
		}
	}
	if len(seen) != len(SignedPhases())-1 { // with Off, and without the two moves
		t.Errorf("only these phases occurred: %v", seen)
	}
}

func TestParseDNSKEY(t *testing.T) {
	for text, valid := range map[string]bool{
		"257 3 13 AQID": true,
		"Example.COM.\t3600\tIN\tDNSKEY\t257 3 13 AQ ID\r\n": true,
		"@ dnskey 257 3 13 ( AQID\n ) ; KSK":                 true,
		"example.org. DNSKEY 257 3 13 AQID":                  false,
		"2371 13 2 1F987CC6":                                 false,
		"257 3 13 AQID\n@ DNSKEY 256 3 13 AQID":              false,
		"257 3 13 !":                                         false,
		"$INCLUDE /etc/hosts ; DNSKEY x":                     false,
		"":                                                   false,
	} {
		if k, err := ParseDNSKEY(apex, text); (err == nil) != valid || valid && k.String() != "257 3 13 AQID" {
			t.Errorf("%q: %v, %v", text, k, err)
		}
	}
}

func TestTransferredSignaturesAreRenewedDaily(t *testing.T) {
	r := &Row{State: State{Name: apex, Access: []AccessKey{{Transfer: true}}}}
	r.Challenges = []Challenge{{Name: apex, Value: "x", Expires: start.Add(time.Hour)}}
	_ = r.Enable(keyMaker(), nil, start)
	renewals := map[time.Time]bool{}
	for now := start; now.Before(start.AddDate(0, 0, 30)); now = r.NextDue(now) {
		r.Maintain(nil, now)
		renewals[r.Head.SignedAt] = true
		if from, until := r.Head.Validity(); !from.Before(now) || until.Sub(now) < 20*24*time.Hour {
			t.Fatalf("at %s, signatures are valid from %s to %s", now, from, until)
		}
	}
	if len(renewals) != 30 || len(r.Challenges) > 0 {
		t.Errorf("%d renewals in 30 days, and challenges %v", len(renewals), r.Challenges)
	}
}
