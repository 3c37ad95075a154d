// Package idempotency makes a request that creates something take effect at most once for each
// Idempotency-Key, and stores its response for retries.
//
// The store claims the key in the transaction that makes the change. A failed request therefore
// leaves nothing behind, and a committed change is never repeated.
package idempotency

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

// The newest MaxPerUser keys of each user are retained for up to MaxAge.
const (
	MaxPerUser = 1000
	MaxAge     = 24 * time.Hour
)

// A retry checks this often, for up to patience, whether the first attempt has stored its response.
const (
	pollInterval = 50 * time.Millisecond
	patience     = 2 * time.Second
)

var (
	// ErrInUse means that a request with this key has taken effect, but its response is not stored.
	ErrInUse = errors.New("the idempotency key belongs to a request that has not finished")
	// ErrReused means that the key belongs to a different request.
	ErrReused = errors.New("the idempotency key belongs to another request")
	// ErrUnknown means that no request with this key has taken effect.
	ErrUnknown = errors.New("unknown idempotency key")
)

// Row is a claimed key.
type Row struct {
	ID       []byte
	UserID   string
	Request  []byte // hash
	Response []byte // encrypted; nil until the request has finished
	At       time.Time
}

// Store holds claimed keys. Its database must also insert the row of PendingClaim in each write
// transaction, and fail the transaction with ErrInUse if the ID is taken.
type Store interface {
	// Find returns a row that is newer than since, or ErrUnknown.
	Find(ctx context.Context, id []byte, since time.Time) (Row, error)
	// Finish stores the row with its response, and deletes rows beyond the limits.
	Finish(ctx context.Context, r Row) error
}

// Claim is a key that the next write of a request must claim.
type Claim struct {
	Row
	committed atomic.Bool
}

// Committed records that the claim is stored, so that later writes do not repeat it.
func (c *Claim) Committed() { c.committed.Store(true) }

type claimKey struct{}

// PendingClaim returns the claim that a write with this context must store, or nil.
func PendingClaim(ctx context.Context) *Claim {
	if c, ok := ctx.Value(claimKey{}).(*Claim); ok && !c.committed.Load() {
		return c
	}
	return nil
}

// Request identifies one attempt of a request.
type Request struct {
	// Secret is the caller's credential. Keys are private to it, and it encrypts the response, which
	// may contain a new token.
	Secret  string
	Key     string
	UserID  string
	Content []byte // everything that must be the same in a retry
	At      time.Time
}

func (r Request) derive(purpose string, data []byte) []byte {
	out := make([]byte, 32)
	blake3.DeriveKey("guardyn idempotency "+purpose, fmt.Appendf(nil, "%q%q%s", r.Secret, r.Key, data), out)
	return out
}

// Result is the response to a request.
type Result struct {
	Response []byte
	Replayed bool // Response is that of an earlier attempt
	// Unsaved is the reason why a retry cannot get this response. The change itself is saved.
	Unsaved error
}

// Do returns the stored response to r, or calls create and stores its response. create must make
// its change in one transaction. Do returns ErrReused if the key was used for another
// request, and ErrInUse if an earlier attempt took effect without storing a response.
func Do(ctx context.Context, store Store, r Request, create func(context.Context) ([]byte, error)) (Result, error) {
	block, err := aes.NewCipher(r.derive("response", nil))
	if err != nil {
		return Result{}, err
	}
	box, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return Result{}, err
	}
	claim := &Claim{Row: Row{ID: r.derive("id", nil), UserID: r.UserID, Request: r.derive("request", r.Content), At: r.At}}
	if first, err := replay(ctx, store, claim.Row, box); !errors.Is(err, ErrUnknown) {
		return first, err
	}
	// Finish even if the client disconnects, because that is when it will retry.
	claiming := context.WithValue(context.WithoutCancel(ctx), claimKey{}, claim)
	response, err := create(claiming)
	if err == nil {
		claim.Response = box.Seal(nil, nil, response, nil)
		// If create changed nothing, this write claims the key.
		if err = store.Finish(claiming, claim.Row); !errors.Is(err, ErrInUse) {
			return Result{Response: response, Unsaved: err}, nil
		}
	}
	if !claim.committed.Load() {
		// The cause may be a concurrent attempt of the same request.
		first, other := replay(ctx, store, claim.Row, box)
		if other == nil || errors.Is(other, ErrInUse) || errors.Is(other, ErrReused) {
			return first, other
		}
	}
	return Result{}, err
}

// replay returns the response of an earlier attempt, or ErrUnknown if none took effect.
func replay(ctx context.Context, store Store, want Row, box cipher.AEAD) (Result, error) {
	for waited := time.Duration(0); ; waited += pollInterval {
		first, err := store.Find(ctx, want.ID, want.At.Add(-MaxAge))
		switch {
		case err != nil:
			return Result{}, err
		case !bytes.Equal(first.Request, want.Request):
			return Result{}, ErrReused
		case first.Response != nil:
			response, err := box.Open(nil, nil, first.Response, nil)
			if err != nil {
				return Result{}, fmt.Errorf("decrypting the stored response: %w", err)
			}
			return Result{Response: response, Replayed: true}, nil
		case waited >= patience:
			return Result{}, ErrInUse
		}
		if !wait.Sleep(ctx, pollInterval) {
			return Result{}, ctx.Err()
		}
	}
}
