package dns

import (
	"encoding/binary"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/protocol/fair"
	"github.com/guardyn-edge/guardyn/zone"
)

const (
	// signatureReuse is how long a cached signature is served, and signatureSkew how wrong a
	// validator's clock may be, in seconds.
	signatureReuse = day
	signatureSkew  = day

	// The caches hold this many signatures, in 14 MiB together.
	cachedStored, cachedSynthesised = 1 << 17, 1 << 15
	cacheWays                       = 4
	// cachedTransferred signatures take another 11 MiB, once a signed zone is transferred.
	cachedTransferred = 1 << 17

	// signingWindow is short, so that a flood cannot delay other queries with a burst of signing.
	signingWindow = 20 * time.Millisecond
	// These limit new signatures per window and CPU: 10,000 and 2,500 per second.
	udpSignatures, tcpSignatures = 200, 50
	// maxSigningWaits limits the windows that an answer over TCP waits for.
	maxSigningWaits = 50
)

// SigningStats holds a server's cumulative counters of DNSSEC signatures in answers.
type SigningStats struct {
	// Made counts new signatures, and Cached those that were reused.
	Made, Cached uint64
	// Truncated and Failed count the answers over UDP and TCP that exceeded the signing limits.
	Truncated, Failed uint64
}

// SigningStats returns the counts so far.
func (s *Server) SigningStats() SigningStats {
	c := s.config.signer
	return SigningStats{c.made.Load(), c.cached.Load(), c.limited[overUDP].Load(), c.limited[overTCP].Load()}
}

// signer supplies the signatures of answers. It is safe for concurrent use.
type signer struct {
	// Names that clients make up have their own cache, so that they cannot evict the others.
	stored, synthesised signatureCache
	// transferred holds the signatures of transfers, which have another validity.
	transferred signatureCache
	// Each transport has its own allowance, so that a spoofed flood leaves TCP working.
	allowances [2]allowance
	exempt     []netip.Prefix

	made, cached atomic.Uint64
	limited      [2]atomic.Uint64
}

func newSigner(cpus int, exempt []netip.Prefix) *signer {
	s := &signer{stored: newSignatureCache(cachedStored), synthesised: newSignatureCache(cachedSynthesised), exempt: exempt}
	s.transferred = newSignatureCache(cachedTransferred)
	s.allowances[overUDP].limit = int64(cpus) * udpSignatures
	s.allowances[overTCP].limit = int64(cpus) * tcpSignatures
	return s
}

// signingRequest is the query that signatures are needed for.
type signingRequest struct {
	from  netip.Addr
	via   transport
	now   uint32 // Unix seconds
	waits int
	// verified is set if a server cookie shows that the address is not spoofed.
	verified bool
}

// signature returns the signature for b, and sets b's validity to match. It returns false if a new
// one is needed and exceeds the limits.
func (s *signer) signature(id contentID, b *blank, q *signingRequest) (signature, bool) {
	cache := s.stored
	if b.synthesised {
		cache = s.synthesised
	}
	// While a query over TCP waits for the allowance, another may make its signature.
	e, ok := cache.fresh(id, q.now)
	for ; !ok && !s.admit(b, q); e, ok = cache.fresh(id, q.now) {
		if q.waits++; q.via == overUDP || q.waits > maxSigningWaits {
			s.limited[q.via].Add(1)
			return signature{}, false
		}
		time.Sleep(time.Until(time.Now().Truncate(signingWindow).Add(signingWindow)))
	}
	if !ok {
		e = cachedSignature{id: id, signedAt: q.now}
	}
	b.from, b.until = e.signedAt-signatureSkew, e.signedAt+signatureReuse+b.ttl+signatureSkew
	if ok {
		s.cached.Add(1)
	} else {
		e.signature = b.sign()
		cache.put(e)
		s.made.Add(1)
	}
	return e.signature, true
}

// admit takes one signature from the allowance.
func (s *signer) admit(b *blank, q *signingRequest) bool {
	c := claim{owner: b.zone.Owner(), zone: b.zone.Config.ID, synthesised: b.synthesised}
	if !contains(s.exempt, q.from) {
		bits := 64
		if q.from.Is4() {
			bits = 24
		}
		c.network, _ = q.from.Prefix(bits)
	}
	// A verified client's retry over TCP would get a signature from that allowance.
	return s.allowances[q.via].take(c) || q.verified && q.via == overUDP && s.allowances[overTCP].take(c)
}

// claim is who a new signature is charged to. network is zero for an exempt client.
type claim struct {
	synthesised bool
	owner       fair.Owner
	zone        zone.ID
	network     netip.Prefix
}

// appendGroups appends the groups that c counts in, from the widest to the narrowest. They cover one
// network, or the whole node if that is zero.
func (c claim) appendGroups(groups []claim, network netip.Prefix) []claim {
	groups = append(groups, claim{network: network})
	if c.synthesised {
		groups = append(groups, claim{network: network, synthesised: true})
	}
	if c.owner.Contested() {
		groups = append(groups, claim{network: network, owner: c.owner})
	}
	return append(groups, claim{network: network, zone: c.zone})
}

// allowance shares out the signatures of each window. Synthesised names, a workspace and a zone each
// get at most their [fair.Share] of what the level above leaves them. One client network gets half of
// the limit, which is shared out in the same way, because a resolver serves many zones.
type allowance struct {
	limit int64

	mu     sync.Mutex
	window time.Time
	held   map[claim]int64
}

func (a *allowance) take(c claim) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if window := time.Now().Truncate(signingWindow); !window.Equal(a.window) {
		a.window, a.held = window, map[claim]int64{}
	}
	var nodeBuf, networkBuf [4]claim
	node, network := c.appendGroups(nodeBuf[:0], netip.Prefix{}), networkBuf[:0]
	if c.network.IsValid() {
		network = c.appendGroups(network, c.network)
	}
	if len(network) > 0 && !a.fits(network, a.limit/2) || !a.fits(node, a.limit) {
		return false
	}
	for _, groups := range [...][]claim{node, network} {
		for _, g := range groups {
			a.held[g]++
		}
	}
	return true
}

func (a *allowance) fits(groups []claim, limit int64) bool {
	free := limit - a.held[groups[0]]
	for _, g := range groups[1:] {
		held := a.held[g]
		free = min(free, fair.Share(held+free)-held)
	}
	return free > 0
}

// contentID is a hash of a key and of the set that it signs.
type contentID [16]byte

type cachedSignature struct {
	id        contentID
	signedAt  uint32
	signature signature
}

// cacheBucket holds its entries in order of use, the latest first.
type cacheBucket struct {
	mu      sync.Mutex
	entries [cacheWays]cachedSignature
}

// signatureCache is a set-associative cache. It takes no memory until its first use.
type signatureCache func() []cacheBucket

func newSignatureCache(entries int) signatureCache {
	return sync.OnceValue(func() []cacheBucket { return make([]cacheBucket, entries/cacheWays) })
}

// lock returns the locked bucket of id, and the index of id in it or else that of the oldest entry.
func (c signatureCache) lock(id contentID) (b *cacheBucket, i int) {
	buckets := c()
	b = &buckets[binary.LittleEndian.Uint32(id[:])%uint32(len(buckets))]
	b.mu.Lock()
	for i < cacheWays-1 && b.entries[i].id != id {
		i++
	}
	return b, i
}

func (c signatureCache) get(id contentID) (e cachedSignature, ok bool) {
	b, i := c.lock(id)
	defer b.mu.Unlock()
	if e = b.entries[i]; e.id == id && i > 0 {
		b.replace(i, e)
	}
	return e, e.id == id
}

// fresh is like get, but ignores a signature that is too old to serve.
func (c signatureCache) fresh(id contentID, now uint32) (e cachedSignature, ok bool) {
	e, ok = c.get(id)
	age := int32(now - e.signedAt) // negative if the clock was set back, or another query has a later time
	return e, ok && age < signatureReuse && age >= -60
}

func (c signatureCache) put(e cachedSignature) {
	b, i := c.lock(e.id)
	defer b.mu.Unlock()
	b.replace(i, e)
}

// replace removes entry i and puts e first.
func (b *cacheBucket) replace(i int, e cachedSignature) {
	copy(b.entries[1:], b.entries[:i])
	b.entries[0] = e
}
