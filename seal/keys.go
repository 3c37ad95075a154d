package seal

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/internal/syntax/wiretypes"
)

// KeyID is a string: the first 16 hex characters of BLAKE3-256 of the 32-byte public key.
type KeyID = wiretypes.KeyID

// PublicKey is an Ed25519 public key that is canonically encoded and not of small order. The zero
// value rejects all signatures.
type PublicKey struct{ b [32]byte }

// ParsePublicKey parses 64 hex digits in either case. Errors never include the input, in case it is
// a secret key supplied by mistake.
func ParsePublicKey(hexText string) (PublicKey, error) {
	var k PublicKey
	if err := parse32(k.b[:], hexText); err != nil {
		return PublicKey{}, fmt.Errorf("public key: %w", err)
	}
	if err := checkPoint(k.b); err != nil {
		return PublicKey{}, fmt.Errorf("public key: %w", err)
	}
	return k, nil
}

func parse32(to []byte, hexText string) error {
	if len(hexText) != 64 {
		return fmt.Errorf("expected 64 hex digits (32 bytes), got %d characters", len(hexText))
	}
	if _, err := hex.Decode(to, []byte(hexText)); err != nil {
		return errors.New("contains a character that is not a hex digit")
	}
	return nil
}

// ID returns the key's id.
func (k PublicKey) ID() KeyID {
	sum := blake3.Sum256(k.b[:])
	return KeyID(hex.EncodeToString(sum[:8]))
}

// String returns 64 hex digits.
func (k PublicKey) String() string { return hex.EncodeToString(k.b[:]) }

// IsZero reports whether k is the zero value.
func (k PublicKey) IsZero() bool { return k == PublicKey{} }

func (k PublicKey) verify(message, signature []byte) bool {
	return !k.IsZero() && ed25519.Verify(k.b[:], message, signature)
}

// SigningKey is a validated Ed25519 seed. Printing, logging or encoding it yields "[signing key
// ID]"; only SecretHex reveals the secret. Signing with the zero value returns an error.
type SigningKey struct {
	secret *secret
}

// secret puts the key behind a second pointer. When fmt prints a key in an unexported field, it
// bypasses the key's methods and may follow one pointer, which would otherwise expose the seed.
type secret struct{ private *[ed25519.PrivateKeySize]byte }

// newSigningKey derives the key once, because that costs as much as a signature.
func newSigningKey(seed []byte) SigningKey {
	private := [ed25519.PrivateKeySize]byte(ed25519.NewKeyFromSeed(seed))
	return SigningKey{&secret{&private}}
}

// ParseSigningKey parses a seed of 64 hex digits in either case. Errors never include the input.
func ParseSigningKey(hexText string) (SigningKey, error) {
	seed := make([]byte, ed25519.SeedSize)
	if err := parse32(seed, hexText); err != nil {
		return SigningKey{}, fmt.Errorf("signing key: %w", err)
	}
	k := newSigningKey(seed)
	if err := checkPoint(k.Public().b); err != nil {
		return SigningKey{}, fmt.Errorf("signing key: %w", err)
	}
	return k, nil
}

// GenerateSigningKey returns a new key generated with crypto/rand.
func GenerateSigningKey() (SigningKey, error) {
	seed := make([]byte, ed25519.SeedSize)
	if _, err := rand.Read(seed); err != nil {
		return SigningKey{}, fmt.Errorf("generating a signing key: %w", err)
	}
	return newSigningKey(seed), nil
}

// IsZero reports whether k is the zero value.
func (k SigningKey) IsZero() bool { return k.secret == nil }

// Public returns the public key, or the zero PublicKey if k is zero.
func (k SigningKey) Public() PublicKey {
	if k.IsZero() {
		return PublicKey{}
	}
	return PublicKey{[32]byte(k.private()[32:])}
}

func (k SigningKey) private() ed25519.PrivateKey { return k.secret.private[:] }

// sign returns the signature in hex.
func (k SigningKey) sign(message []byte) string {
	return hex.EncodeToString(ed25519.Sign(k.private(), message))
}

// ID returns the public key's ID, or "" if k is zero.
func (k SigningKey) ID() KeyID {
	if k.IsZero() {
		return ""
	}
	return k.Public().ID()
}

// SecretHex returns the secret seed as 64 hex digits.
func (k SigningKey) SecretHex() string {
	if k.IsZero() {
		return ""
	}
	return hex.EncodeToString(k.private().Seed())
}

// String returns "[signing key ID]".
func (k SigningKey) String() string {
	if k.IsZero() {
		return "[no signing key]"
	}
	return "[signing key " + string(k.ID()) + "]"
}

// GoString returns the same redacted text as String.
func (k SigningKey) GoString() string { return k.String() }

// Format prints the same redacted text as String for every verb.
func (k SigningKey) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(k.String())) }

// LogValue returns the same redacted text as String.
func (k SigningKey) LogValue() slog.Value { return slog.StringValue(k.String()) }

// MarshalText returns the same redacted text as String, so that the key is never serialized.
func (k SigningKey) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

var errNoSigningKey = errors.New("no signing key is set")

// TrustedKeys is the set of public keys that a node trusts. It has at least one key, and all IDs
// are distinct.
type TrustedKeys struct{ keys []PublicKey }

// ParseTrustedKeys parses a comma-separated list of public keys, ignoring spaces around each. The
// error identifies every invalid entry by position.
func ParseTrustedKeys(list string) (TrustedKeys, error) {
	if strings.TrimSpace(list) == "" {
		return TrustedKeys{}, errors.New("trusted keys: the list is empty; a node needs at least one public key")
	}
	var keys []PublicKey
	var errs []error
	for i, text := range strings.Split(list, ",") {
		k, err := ParsePublicKey(strings.TrimSpace(text))
		if err != nil {
			errs = append(errs, fmt.Errorf("trusted keys: entry %d: %w", i+1, err))
		}
		keys = append(keys, k)
	}
	if err := errors.Join(errs...); err != nil {
		return TrustedKeys{}, err
	}
	return Trust(keys...)
}

// Trust returns a set of the given keys. Duplicate key IDs are an error.
func Trust(keys ...PublicKey) (TrustedKeys, error) {
	if len(keys) == 0 {
		return TrustedKeys{}, errors.New("trusted keys: at least one public key is needed")
	}
	seen := map[KeyID]int{}
	for i, k := range keys {
		if k.IsZero() {
			return TrustedKeys{}, fmt.Errorf("trusted keys: entry %d is empty", i+1)
		}
		if j, ok := seen[k.ID()]; ok {
			return TrustedKeys{}, fmt.Errorf("trusted keys: entries %d and %d have the same id %s", j+1, i+1, k.ID())
		}
		seen[k.ID()] = i
	}
	return TrustedKeys{slices.Clone(keys)}, nil
}

// IDs returns the key IDs in their original order.
func (t TrustedKeys) IDs() []KeyID {
	ids := make([]KeyID, len(t.keys))
	for i, k := range t.keys {
		ids[i] = k.ID()
	}
	return ids
}

// Has reports whether the set contains a key with the given ID.
func (t TrustedKeys) Has(id KeyID) bool { _, ok := t.find(id); return ok }

func (t TrustedKeys) find(id KeyID) (PublicKey, bool) {
	for _, k := range t.keys {
		if k.ID() == id {
			return k, true
		}
	}
	return PublicKey{}, false
}

func (t TrustedKeys) list() string {
	ids := make([]string, len(t.keys))
	for i, k := range t.keys {
		ids[i] = string(k.ID())
	}
	return strings.Join(ids, ", ")
}
