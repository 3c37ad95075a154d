package access

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// A token consists of a fixed prefix, which secret scanners can detect, and 256 random bits.
const (
	secretPrefix = "gdn_"
	secretBytes  = 32
	secretLen    = len(secretPrefix) + 43
	// restrictedSuffix ends a scoped or delegated token. Releases that would ignore the restrictions
	// reject the token because of its length.
	restrictedSuffix = "_r"
)

// Authenticator maps bearer tokens to principals.
type Authenticator struct {
	store Store
	clock *model.Clock
	uses  *TokenUses

	credentials
	hashers sync.Pool     // of *blake3.Hasher
	lookups chan struct{} // semaphore for token and session lookups
}

// NewSecret returns a random token secret.
func NewSecret() string {
	var b [secretBytes]byte
	rand.Read(b[:]) // never fails
	return secretPrefix + base64.RawURLEncoding.EncodeToString(b[:])
}

// HashSecret returns the hash under which a token is stored. Because lookups use the hash of 256
// random bits, their timing does not reveal how close a guess was.
func HashSecret(secret string) [32]byte {
	return blake3.Sum256([]byte(secret))
}

// hashBearer is like HashSecret but uses a pooled hasher. Otherwise BLAKE3 would add 10 KB to the
// stack of every open connection.
func (s *Authenticator) hashBearer(bearer string) (sum [32]byte) {
	h, ok := s.hashers.Get().(*blake3.Hasher)
	if !ok {
		h = blake3.New()
	}
	h.Reset()
	_, _ = h.WriteString(bearer) // never fails
	h.Sum(sum[:0])
	s.hashers.Put(h)
	return sum
}

// Authentication limits.
const (
	// maxCredentials is the capacity of the token cache. A full cache evicts an arbitrary entry.
	maxCredentials = 200_000
	// maxLookups limits concurrent token lookups, to protect the store from a flood of unknown
	// tokens.
	maxLookups = 16
)

// Authenticate returns the principal for a bearer token, or ErrUnauthenticated. The caller sets
// Principal.From.
//
// Valid tokens are cached. A token revoked by another process remains valid for up to
// Config.Refresh, or for as long as the store is unreachable.
func (s *Authenticator) Authenticate(ctx context.Context, bearer string) (model.Principal, error) {
	restricted := len(bearer) == secretLen+len(restrictedSuffix)
	if len(bearer) != secretLen && !restricted || bearer[:len(secretPrefix)] != secretPrefix {
		return model.Principal{}, model.ErrUnauthenticated
	}
	hash := s.hashBearer(bearer)
	c, era, known := s.find(hash)
	if !known {
		var err error
		if c, err = s.lookUp(ctx, hash); err != nil {
			if node, ok := s.lastKnownNode(hash); ok && !errors.Is(err, model.ErrUnauthenticated) {
				return node, nil
			}
			return model.Principal{}, err
		}
		s.remember(hash, c, era)
	}
	if restricted && c.principal.Scope == nil && !c.principal.Delegated {
		return model.Principal{}, model.ErrUnauthenticated // the secret promises restrictions that its row lacks
	}
	if !c.expires.IsZero() && !s.clock.Now().Before(c.expires) {
		return model.Principal{}, model.ErrUnauthenticated
	}
	s.uses.note(c.principal)
	return c.principal, nil
}

// lookupSlot waits until the store may be queried for a caller who is not authenticated yet.
func (s *Authenticator) lookupSlot(ctx context.Context) (release func(), _ error) {
	select {
	case s.lookups <- struct{}{}:
		return func() { <-s.lookups }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("authenticating: %w", ctx.Err())
	}
}

func (s *Authenticator) lookUp(ctx context.Context, hash [32]byte) (credential, error) {
	release, err := s.lookupSlot(ctx)
	if err != nil {
		return credential{}, err
	}
	defer release()
	// Query in a separate goroutine so that the stack grown by the database driver is freed. The
	// calling goroutine may then long-poll for minutes.
	var (
		t    model.Token
		p    model.Principal
		read sync.WaitGroup
	)
	read.Go(func() { t, p, err = s.store.TokenByHash(ctx, hash) })
	read.Wait()
	if errors.Is(err, model.ErrNotFound) {
		return credential{}, model.ErrUnauthenticated
	}
	if err != nil {
		return credential{}, fmt.Errorf("authenticating: %w", err)
	}
	return credential{principal: limitedBy(p, t), expires: t.ExpiresAt}, nil
}

// credential is a cached token.
type credential struct {
	principal model.Principal
	expires   time.Time // zero if the token never expires
}

// credentials caches tokens until the directory revision changes. The zero value is ready to use.
type credentials struct {
	mu        sync.RWMutex
	byHash    map[[32]byte]credential
	directory uint64 // Revisions.Directory of the cached entries
	era       uint64 // incremented when the cache is cleared
	// nodes holds the tokens of all nodes. It survives clearing, for use while the store is
	// unavailable.
	nodes        map[[32]byte]model.Principal
	nodesCurrent bool // nodes was loaded in this era
}

// find looks up a cached token. It also returns the current era, to pass to remember after a miss.
func (c *credentials) find(hash [32]byte) (credential, uint64, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	v, ok := c.byHash[hash]
	if !ok && c.nodesCurrent {
		v.principal, ok = c.nodes[hash]
	}
	return v, c.era, ok
}

// Era returns a number that changes whenever a credential may have ended.
func (c *credentials) Era() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.era
}

// remember caches v, unless the cache was cleared since era, in which case v may be stale.
func (c *credentials) remember(hash [32]byte, v credential, era uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.era != era {
		return
	}
	if c.byHash == nil {
		c.byHash = make(map[[32]byte]credential)
	}
	if len(c.byHash) >= maxCredentials {
		for other := range c.byHash {
			delete(c.byHash, other)
			break
		}
	}
	c.byHash[hash] = v
}

// Follow clears the cache if the directory revision has changed.
func (c *credentials) Follow(directory uint64) {
	c.mu.RLock()
	same := c.directory == directory
	c.mu.RUnlock()
	if same {
		return
	}
	c.Forget()
	c.mu.Lock()
	c.directory = directory
	c.mu.Unlock()
}

// Forget clears the cache.
func (c *credentials) Forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.era++
	c.nodesCurrent = false
	clear(c.byHash)
}
