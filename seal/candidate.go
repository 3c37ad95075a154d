package seal

import (
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// Candidate is a verified snapshot that has no activation yet. It may be compiled but must not be
// served until Activate turns it into a Verified. Only OpenCandidate and Verified.Candidate return
// one.
type Candidate struct {
	snap    *snapshot.Snapshot
	key     PublicKey
	payload string // BLAKE3, hex
	bytes   int64
	layout  *layout // nil if the payload is not divided as a Sealer would divide it
}

func newCandidate(s Sealed, snap *snapshot.Snapshot, key PublicKey, payload string) *Candidate {
	return &Candidate{snap: snap, key: key, payload: payload, bytes: int64(len(s.Payload)), layout: layoutOf(s.Payload, snap)}
}

// OpenCandidate is like Open for a snapshot that has no activation yet. Any error is a *Refusal.
func OpenCandidate(s Sealed, t TrustedKeys, prev *snapshot.Snapshot) (*Candidate, error) {
	return newOpener().candidate(s, t, prev)
}

func (o opener) candidate(s Sealed, t TrustedKeys, prev *snapshot.Snapshot) (*Candidate, error) {
	hash := payloadHash(s.Payload)
	key, err := o.signature(s, t)
	if err != nil {
		return nil, err
	}
	if s.PayloadBLAKE3 != "" && s.PayloadBLAKE3 != hash {
		return nil, refuse(CodeEnvelopeMismatch, "the snapshot's metadata has payload hash %s, but the payload hashes to %s",
			safetext.Quote(s.PayloadBLAKE3), hash)
	}
	snap, err := o.content(s, prev)
	if err != nil {
		return nil, err
	}
	return newCandidate(s, snap, key, hash), nil
}

// Snapshot returns the verified snapshot.
func (c *Candidate) Snapshot() *snapshot.Snapshot { return c.snap }

// KeyID returns the ID of the key that signed the snapshot.
func (c *Candidate) KeyID() KeyID { return c.key.ID() }

// PayloadBLAKE3 returns the hash of the verified payload in hex.
func (c *Candidate) PayloadBLAKE3() string { return c.payload }

// Activate checks that signed is an activation of the candidate's payload, signed by the same key.
// Any error is a *Refusal.
func (c *Candidate) Activate(signed SignedActivation) (*Verified, error) {
	act, _, err := openActivation(signed, []PublicKey{c.key})
	if err != nil {
		return nil, err
	}
	if err := covers(act, c.payload, c.bytes, c.snap.Meta().Version, c.snap.ContentHash()); err != nil {
		return nil, err
	}
	return &Verified{c: c, act: act}, nil
}

// ActivateStored is like Activate but does not need the payload. The caller must set the version,
// hashes and size in a. sealedWith identifies the key that signed the payload, which must be k.
func ActivateStored(k SigningKey, sealedWith KeyID, a Activation) (SignedActivation, error) {
	return activate(k, sealedWith, a)
}
