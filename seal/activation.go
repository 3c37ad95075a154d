package seal

import (
	"fmt"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

const activationPrefix = "guardyn-activation-v1\n"

// Activation is a statement that, once signed, makes a stored snapshot live. Epoch, Generation and
// Version range from 1 to 2^53-1.
type Activation struct {
	Platform         string         `json:"platform"` // UUID
	Epoch            uint64         `json:"epoch"`
	Generation       uint64         `json:"generation"`
	Kind             ActivationKind `json:"kind"`
	Version          uint64         `json:"version"`
	ContentHash      string         `json:"content_hash"`
	PayloadBLAKE3    string         `json:"payload_blake3"`
	PayloadBytes     int64          `json:"payload_bytes"`
	ParentGeneration uint64         `json:"parent_generation"` // 0 if none; less than Generation
	Rollout          string         `json:"rollout"`           // UUID or empty
	IssuedAt         time.Time      `json:"issued_at"`         // UTC
}

// ActivationKind identifies the operation that produced an activation.
type ActivationKind string

// Activation kinds.
const (
	KindApply       ActivationKind = "apply"
	KindRollback    ActivationKind = "rollback"
	KindProvisional ActivationKind = "provisional"
	KindConfirmed   ActivationKind = "confirmed"
	KindReverted    ActivationKind = "reverted"
)

// SignedActivation is the wire form of an activation: its canonical JSON (JCS, RFC 8785) in
// unpadded base64url, a dot, and the signature in hex. The signature covers
// "guardyn-activation-v1\n" followed by the JSON.
type SignedActivation string

// validate checks the format and range of each field.
func (a *Activation) validate() error {
	var parent, kind, size error
	if a.ParentGeneration >= a.Generation {
		parent = fmt.Errorf("parent_generation %d must be less than generation %d", a.ParentGeneration, a.Generation)
	}
	switch a.Kind {
	case KindApply, KindRollback, KindProvisional, KindConfirmed, KindReverted:
	default:
		kind = fmt.Errorf("kind %s is not known", safetext.Quote(a.Kind))
	}
	if a.PayloadBytes < 1 || a.PayloadBytes > MaxPayload {
		size = fmt.Errorf("payload_bytes %d is not between 1 and %d", a.PayloadBytes, int64(MaxPayload))
	}
	return joined(
		shape("platform", a.Platform, uuid(a.Platform), "a UUID in lower case"),
		counter("epoch", a.Epoch, 1), counter("generation", a.Generation, 1), parent, kind,
		counter("version", a.Version, 1),
		shape("content_hash", a.ContentHash, lowerHex(a.ContentHash, 64), "64 lower-case hex digits"),
		shape("payload_blake3", a.PayloadBLAKE3, lowerHex(a.PayloadBLAKE3, 64), "64 lower-case hex digits"),
		size,
		shape("rollout", a.Rollout, a.Rollout == "" || uuid(a.Rollout), "a UUID in lower case"),
		issued(a.IssuedAt),
	)
}

func shape(name, value string, ok bool, want string) error {
	if ok {
		return nil
	}
	return fmt.Errorf("%s %s is not %s", name, safetext.Quote(value), want)
}

// Activate validates and signs an activation for s, filling in the version, hashes and size from s.
// k must be the key that signed s.
func Activate(k SigningKey, s Sealed, a Activation) (SignedActivation, error) {
	return activate(k, s.KeyID, a.Of(s))
}

func activate(k SigningKey, sealedWith KeyID, a Activation) (SignedActivation, error) {
	if k.IsZero() {
		return "", fmt.Errorf("activating version %d: %w", a.Version, errNoSigningKey)
	}
	if sealedWith != k.ID() {
		return "", fmt.Errorf("activating version %d: it is signed with key %s, "+
			"but the current signing key is %s: sign it again first", a.Version, sealedWith, k.ID())
	}
	a.IssuedAt = a.IssuedAt.UTC().Round(0)
	if err := a.validate(); err != nil {
		return "", fmt.Errorf("activating version %d: %w", a.Version, err)
	}
	text, err := signStatement(k, activationPrefix, &a)
	if err != nil {
		return "", fmt.Errorf("activating version %d: %w", a.Version, err)
	}
	return SignedActivation(text), nil
}

// Of returns the activation that Activate would sign: a with the version, hashes and size of s, and
// IssuedAt in UTC.
func (a Activation) Of(s Sealed) Activation {
	a.Version, a.ContentHash = s.Version, s.ContentHash
	a.PayloadBLAKE3, a.PayloadBytes = payloadHash(s.Payload), int64(len(s.Payload))
	a.IssuedAt = a.IssuedAt.UTC().Round(0)
	return a
}

// VerifyActivation verifies an activation without its artefact and returns it with the signing
// key's ID. Any error is a *Refusal.
func VerifyActivation(s SignedActivation, t TrustedKeys) (Activation, KeyID, error) {
	a, by, err := openActivation(s, t.keys)
	if err != nil {
		return Activation{}, "", err
	}
	return a, by.ID(), nil
}

func openActivation(s SignedActivation, keys []PublicKey) (Activation, PublicKey, error) {
	if s == "" {
		return Activation{}, PublicKey{}, refuse(CodeActivationInvalid, "the snapshot has no activation (the "+
			"signed statement that makes it live)")
	}
	var a Activation
	by, err := openStatement(string(s), activationPrefix, keys, &a)
	if err == nil {
		err = a.validate()
	}
	if err != nil {
		return Activation{}, PublicKey{}, refuse(CodeActivationInvalid, "invalid activation: %v", err)
	}
	return a, by, nil
}
