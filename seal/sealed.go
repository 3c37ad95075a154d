package seal

import (
	"encoding/hex"
	"fmt"

	"github.com/zeebo/blake3"

	"github.com/guardyn-edge/guardyn/snapshot"
)

// Sealed is a compressed, signed snapshot as stored by the control plane.
type Sealed struct {
	Payload       []byte // zstd-compressed snapshot JSON
	PayloadBLAKE3 string // hex
	Version       uint64
	ContentHash   string
	Signature     string // hex
	KeyID         KeyID
}

// Artefact is a sealed snapshot and its activation, as sent to nodes. Its fields are untrusted
// until Open succeeds. PayloadBLAKE3 may be empty.
type Artefact struct {
	Sealed
	Activation SignedActivation
}

func payloadHash(payload []byte) string {
	sum := blake3.Sum256(payload)
	return hex.EncodeToString(sum[:])
}

// Seal compresses and signs s with a new Sealer.
func Seal(k SigningKey, s *snapshot.Snapshot) (Sealed, error) { return new(Sealer).Seal(k, s) }

// Seal compresses and signs s. It fails if s has no version or exceeds MaxDocument or MaxPayload.
// The caller should verify the result with Open before storing it.
func (c *Sealer) Seal(k SigningKey, s *snapshot.Snapshot) (Sealed, error) {
	return c.seal(k, s, k.sign)
}

// seal makes signing replaceable, so that tests can check that a faulty signature is detected.
func (c *Sealer) seal(k SigningKey, s *snapshot.Snapshot, sign func([]byte) string) (Sealed, error) {
	m := s.Meta()
	fail := func(err error) (Sealed, error) {
		return Sealed{}, fmt.Errorf("signing version %d: %w", m.Version, err)
	}
	if k.IsZero() {
		return fail(errNoSigningKey)
	}
	if err := counter("version", m.Version, 1); err != nil {
		return fail(err)
	}
	if s.Size() > MaxDocument {
		return fail(fmt.Errorf("the document has %d bytes, the limit is %d", s.Size(), int64(MaxDocument)))
	}
	payload, err := c.compress(s)
	if err != nil {
		return fail(err)
	}
	if len(payload) > MaxPayload {
		return fail(fmt.Errorf("the payload has %d bytes, the limit is %d", len(payload), int64(MaxPayload)))
	}
	return Sealed{
		Payload: payload, PayloadBLAKE3: payloadHash(payload), Version: m.Version, ContentHash: s.ContentHash(),
		Signature: sign(payload), KeyID: k.ID(),
	}, nil
}
