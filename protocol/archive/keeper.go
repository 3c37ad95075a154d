package archive

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// ErrBusy means that the Keeper is receiving another copy.
var ErrBusy = errors.New("another copy is being received")

// A Keeper authenticates what enters and leaves a Store. It is safe for concurrent use.
type Keeper struct {
	store Store
	keys  seal.TrustedKeys

	receiving sync.Mutex // allows one payload in memory, however many nodes offer it

	mu     sync.Mutex
	opened *Copy

	damage atomic.Pointer[DamageError] // the last damage found in a live version
}

// NewKeeper returns a Keeper that accepts copies signed with the control plane's own key or one of
// the others.
func NewKeeper(store Store, own seal.PublicKey, others ...seal.TrustedKeys) (*Keeper, error) {
	all := []seal.PublicKey{own}
	for _, set := range others {
		for _, key := range set.Keys() {
			if !slices.Contains(all, key) {
				all = append(all, key)
			}
		}
	}
	keys, err := seal.Trust(all...)
	return &Keeper{store: store, keys: keys}, err
}

// A Copy is a verified artefact. It is immutable.
type Copy struct {
	Artefact   seal.Artefact
	Activation seal.Activation
	Snapshot   *snapshot.Snapshot
}

// Copy returns the stored copy, or nil if there is none that verifies.
func (k *Keeper) Copy(ctx context.Context) (*Copy, error) {
	state, err := k.store.State(ctx)
	if err != nil {
		return nil, err
	}
	return k.open(ctx, state)
}

func (k *Keeper) open(ctx context.Context, state State) (*Copy, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.opened != nil && k.opened.Artefact.Activation == state.Copy {
		return k.opened, nil
	}
	if k.opened = nil; state.Copy == "" {
		return nil, nil
	}
	a, err := k.store.Copy(ctx)
	if err != nil {
		return nil, err
	}
	if v, err := seal.Open(a, k.keys, nil); err == nil && v.Activation().Platform == state.Platform {
		k.opened = &Copy{a, v.Activation(), v.Snapshot()}
	}
	return k.opened, nil
}

// Lost returns the newest final activation among proof and the one that the last recovery found
// missing. It returns the zero value if neither verifies.
func (k *Keeper) Lost(ctx context.Context, proof seal.SignedActivation) (lost seal.Activation, _ error) {
	state, err := k.store.State(ctx)
	for _, signed := range []seal.SignedActivation{state.Lost, proof} {
		act, _, err := seal.VerifyActivation(signed, k.keys)
		if err == nil && act.Kind != seal.KindProvisional && PositionOf(lost).Before(PositionOf(act)) {
			lost = act
		}
	}
	return lost, err
}

// Undecided returns the verified State.Undecided, or the zero value.
func Undecided(ctx context.Context, k *Keeper) (seal.Activation, error) {
	state, err := k.store.State(ctx)
	act, _, invalid := seal.VerifyActivation(state.Undecided, k.keys)
	if invalid != nil {
		return seal.Activation{}, err
	}
	return act, err
}

// Offer stores a copy if it is newer than the stored one, and either undecided or as new as the live version.
// Only then does it call read, with the signed size, to get the payload. It returns a *seal.Refusal
// if the artefact does not verify.
func (k *Keeper) Offer(ctx context.Context, a seal.Artefact, read func(size int64) ([]byte, error)) error {
	act, _, err := seal.VerifyActivation(a.Activation, k.keys)
	if err != nil {
		return err
	}
	state, err := k.store.State(ctx)
	if err != nil {
		return err
	}
	at := PositionOf(act)
	undecided := a.Activation == state.Undecided
	// Nodes revert a trial by themselves.
	if act.Platform != state.Platform || act.Kind == seal.KindProvisional || (at.Before(state.Live) && !undecided) {
		return nil
	}
	have, err := k.open(ctx, state)
	if err != nil {
		return err
	}
	if have != nil {
		// After two restores, two lost versions can have one position.
		winsTie := undecided && PositionOf(have.Activation) == at && have.Artefact.Activation != a.Activation
		if !PositionOf(have.Activation).Before(at) && !winsTie {
			return nil
		}
	}
	if !k.receiving.TryLock() {
		return ErrBusy
	}
	defer k.receiving.Unlock()
	if a.Payload, err = read(act.PayloadBytes); err != nil {
		return err
	}
	a.PayloadBLAKE3 = act.PayloadBLAKE3
	if _, err := seal.Open(a, k.keys, nil); err != nil {
		return err
	}
	return k.store.PutCopy(ctx, at, a)
}

// Note remembers damage to the live version, so that it is reported although a copy hides it.
func (k *Keeper) Note(damage *DamageError) {
	if damage.Live {
		k.damage.Store(damage)
	}
}

// Damage returns the noted damage of a version, or nil. k may be nil.
func (k *Keeper) Damage(version uint64) *DamageError {
	if k != nil {
		if d := k.damage.Load(); d != nil && d.Version == version {
			return d
		}
	}
	return nil
}

// Repair is Store.Repair. s must be authentic.
func (k *Keeper) Repair(ctx context.Context, s seal.Sealed, intact uint64) (repaired bool, err error) {
	if repaired, err = k.store.Repair(ctx, s, intact); err == nil {
		k.damage.CompareAndSwap(k.Damage(s.Version), nil)
	}
	return repaired, err
}

// Verify checks the retained versions, and the signatures that the Keeper's keys made.
func (k *Keeper) Verify(ctx context.Context) (Report, error) {
	report, err := k.store.Verify(ctx, func(s seal.Sealed) bool {
		for _, key := range k.keys.Keys() {
			if key.ID() == s.KeyID {
				public, _ := hex.DecodeString(key.String())
				signature, err := hex.DecodeString(s.Signature)
				return err == nil && ed25519.Verify(public, s.Payload, signature)
			}
		}
		return true
	})
	for _, d := range report.Damaged {
		k.Note(d)
	}
	return report, err
}
