package seal

import (
	"errors"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/snapshot"
)

// Verified is a snapshot whose signature, activation and content have all been checked. Only Open
// and Candidate.Activate create one.
type Verified struct {
	c   *Candidate
	act Activation
}

// Snapshot returns the verified snapshot.
func (v *Verified) Snapshot() *snapshot.Snapshot { return v.c.snap }

// Activation returns the verified activation.
func (v *Verified) Activation() Activation { return v.act }

// KeyID returns the ID of the key that signed the snapshot and its activation.
func (v *Verified) KeyID() KeyID { return v.c.key.ID() }

// Candidate returns v without its activation, for verifying another activation of the same payload.
func (v *Verified) Candidate() *Candidate { return v.c }

// Open verifies an artefact's signature, activation and content, in that order, and returns the
// first failure as a *Refusal. If prev is non-nil, unchanged zones share memory with it.
func Open(a Artefact, t TrustedKeys, prev *snapshot.Snapshot) (*Verified, error) {
	return newOpener().open(a, t, prev)
}

// OpenSealed verifies a snapshot's signature and content without an activation. The control plane
// uses it for its own stored snapshots. Any error is a *Refusal.
func OpenSealed(s Sealed, t TrustedKeys) (*snapshot.Snapshot, error) {
	o := newOpener()
	if _, err := o.signature(s, t); err != nil {
		return nil, err
	}
	return o.content(s, nil)
}

// ReadUnverified parses a snapshot without checking its signature. It does check the version and
// content hash. The result must never be served or signed.
func ReadUnverified(s Sealed, prev *snapshot.Snapshot) (*snapshot.Snapshot, error) {
	return newOpener().content(s, prev)
}

// opener makes decompression replaceable, so that tests can check that it never precedes signature
// verification.
type opener struct {
	unpack func(payload []byte) ([]byte, error)
	base   *Candidate // see Opener
}

func newOpener() opener {
	return opener{unpack: func(payload []byte) ([]byte, error) { return unpack(payload, MaxDocument) }}
}

func (o opener) open(a Artefact, t TrustedKeys, prev *snapshot.Snapshot) (*Verified, error) {
	hash := payloadHash(a.Payload)
	key, err := o.signature(a.Sealed, t)
	if err != nil {
		return nil, err
	}
	act, err := activationOf(a.Sealed, hash, a.Activation, key)
	if err != nil {
		return nil, err
	}
	snap, err := o.content(a.Sealed, prev)
	if err != nil {
		return nil, err
	}
	return &Verified{c: newCandidate(a.Sealed, snap, key, act.PayloadBLAKE3), act: act}, nil
}

// signature checks the payload's size and signature and returns the trusted key that signed it.
func (o opener) signature(s Sealed, t TrustedKeys) (PublicKey, error) {
	if strings.TrimSpace(s.Signature) == "" {
		return PublicKey{}, errUnsigned()
	}
	if len(s.Payload) > MaxPayload {
		return PublicKey{}, refuse(CodeTooLarge, "the payload is larger than %d bytes", int64(MaxPayload))
	}
	key, ok := t.find(s.KeyID)
	if !ok {
		return PublicKey{}, refuse(CodeKeyUntrusted, "the snapshot is signed with key %s, which is not trusted here; trusted keys: %s", safetext.Quote(s.KeyID), t.list())
	}
	sig, err := parseSignature(s.Signature)
	if err != nil {
		return PublicKey{}, refuse(CodeSignatureMalformed, "the signature %v", err)
	}
	if !key.verify(s.Payload, sig) {
		return PublicKey{}, refuse(CodeSignatureInvalid, "the signature does not verify over the payload with key %s", key.ID())
	}
	return key, nil
}

// activationOf verifies that the activation is signed by key and matches the envelope of s and its
// payload, which has the given hash.
func activationOf(s Sealed, hash string, signed SignedActivation, key PublicKey) (Activation, error) {
	act, _, err := openActivation(signed, []PublicKey{key})
	if err != nil {
		return Activation{}, err
	}
	if err := covers(act, hash, int64(len(s.Payload)), s.Version, s.ContentHash); err != nil {
		return Activation{}, err
	}
	if s.PayloadBLAKE3 != "" && s.PayloadBLAKE3 != hash {
		return Activation{}, refuse(CodeEnvelopeMismatch, "the snapshot's metadata has payload hash %s, "+
			"but the payload hashes to %s", safetext.Quote(s.PayloadBLAKE3), hash)
	}
	return act, nil
}

// covers checks that act matches the given payload hash, size, version and content hash.
func covers(act Activation, payload string, size int64, version uint64, content string) error {
	switch {
	case act.PayloadBytes != size || act.PayloadBLAKE3 != payload:
		return refuse(CodeActivationInvalid, "the activation is for another payload: %s with %d bytes, not %s with %d", act.PayloadBLAKE3, act.PayloadBytes, payload, size)
	case act.Version != version:
		return refuse(CodeActivationInvalid, "the signed activation is for version %d, but the snapshot's metadata has version %d",
			act.Version, version)
	case act.ContentHash != content:
		return refuse(CodeActivationInvalid, "the signed activation is for content hash %s, but the snapshot's metadata has %s",
			act.ContentHash, safetext.Quote(content))
	}
	return nil
}

// content decompresses and parses the payload, then checks it against the envelope.
func (o opener) content(s Sealed, prev *snapshot.Snapshot) (*snapshot.Snapshot, error) {
	if snap := o.base.parseSuccessor(s, prev); snap != nil {
		return snap, nil
	}
	doc, err := o.unpack(s.Payload)
	if err != nil {
		return nil, refuse(CodePayloadMalformed, "invalid payload: %v", err)
	}
	snap, err := snapshot.Parse(doc, prev)
	if err != nil {
		code := CodePayloadMalformed
		var d *snapshot.DocumentError
		if errors.As(err, &d) {
			code = d.Code
		}
		return nil, refuse(code, "%v", err)
	}
	if v := snap.Meta().Version; v != s.Version {
		return nil, refuse(CodeEnvelopeMismatch, "the snapshot's metadata has version %d, but the snapshot is version %d",
			s.Version, v)
	}
	if h := snap.ContentHash(); h != s.ContentHash {
		return nil, refuse(CodeEnvelopeMismatch, "the snapshot's metadata has content hash %s, but the snapshot has %s",
			safetext.Quote(s.ContentHash), h)
	}
	return snap, nil
}

func errUnsigned() *Refusal {
	return refuse(CodeUnsigned, "the snapshot carries no signature: there is no mode in which an unsigned snapshot is accepted")
}
