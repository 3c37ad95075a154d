package seal

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/guardyn-edge/guardyn/internal/text/safetext"
)

const codingPrefix = "guardyn-dcz-v1\n"

// MaxDictionary is the size in bytes of the largest dictionary that earlier releases offer, and of the
// largest payload that they decode. Only a delta against a larger dictionary may exceed it.
const MaxDictionary = 64 << 20

// dictionaryMagic starts a dcz body. Other zstd decoders see it as the header of a 32-byte
// skippable frame (RFC 9842 §5).
var dictionaryMagic = [8]byte{0x5e, 0x2a, 0x4d, 0x18, sha256.Size}

// DictionaryID is the SHA-256 hash of a payload. A node sends it to request a delta against that
// payload (RFC 9842 §2.2). The zero value means no dictionary.
type DictionaryID [sha256.Size]byte

// DictionaryOf returns the ID of payload, or the zero value if payload is empty or larger than
// MaxPayload.
func DictionaryOf(payload []byte) DictionaryID {
	if len(payload) == 0 || len(payload) > MaxPayload {
		return DictionaryID{}
	}
	return sha256.Sum256(payload)
}

// Coding is a signed delta in the dcz content coding (RFC 9842). Its dictionary is a payload that
// the node already has. It is untrusted until Decode succeeds.
type Coding struct {
	Body []byte
	// Signature is the hex signature of "guardyn-dcz-v1\n", the dictionary's 32-byte SHA-256 hash,
	// and Body.
	Signature string
}

// ErrNoGain means that the delta would not be smaller than the payload, or that the payload or
// dictionary is too large for delta compression.
var ErrNoGain = errors.New("delta compression would not reduce the payload size")

// Encode returns a signed delta of payload against dictionary, or ErrNoGain. k must be the key that
// signed payload.
func Encode(k SigningKey, payload, dictionary []byte) (Coding, error) {
	return EncodeWithID(k, payload, dictionary, DictionaryOf(dictionary))
}

// EncodeWithID is like Encode for a caller that already has id, the result of DictionaryOf(dictionary).
func EncodeWithID(k SigningKey, payload, dictionary []byte, id DictionaryID) (Coding, error) {
	if k.IsZero() {
		return Coding{}, errNoSigningKey
	}
	// A single-segment frame's window equals its content size (RFC 8878 §3.1.1.1.2). The payload
	// must fit in the window, because the dictionary becomes unavailable once the output exceeds
	// it.
	if id == (DictionaryID{}) || len(payload) == 0 || len(payload) > codedWindow(len(dictionary)) {
		return Coding{}, ErrNoGain
	}
	body := appendDelta(append(dictionaryMagic[:], id[:]...), payload, dictionary)
	if len(body) >= len(payload) {
		return Coding{}, ErrNoGain
	}
	return Coding{Body: body, Signature: k.sign(signedCoding(id, body))}, nil
}

// codedWindow returns the window size that a dcz decoder must support: the larger of 8 MiB and 1.25
// times the dictionary size (RFC 9842 §5).
func codedWindow(dictionary int) int {
	limit := MaxPayload
	if dictionary <= MaxDictionary { // the node may be of an earlier release
		limit = MaxDictionary
	}
	return min(max(maxWindow, dictionary+dictionary/4), limit)
}

func signedCoding(id DictionaryID, body []byte) []byte {
	return append(append([]byte(codingPrefix), id[:]...), body...)
}

// Decode reconstructs the payload of a from the delta c and dictionary. Before decompressing, it
// checks that c and the activation are both signed by the trusted key a.KeyID. The output must
// match the activation's size and hash.
//
// The caller must still call Open with the payload. An error does not mean that a is invalid: a
// full download may succeed.
func Decode(c Coding, a Artefact, dictionary []byte, t TrustedKeys) ([]byte, error) {
	return DecodeWithID(c, a, dictionary, DictionaryOf(dictionary), t)
}

// DecodeWithID is like Decode for a caller that already has id, the result of DictionaryOf(dictionary).
func DecodeWithID(c Coding, a Artefact, dictionary []byte, id DictionaryID, t TrustedKeys) ([]byte, error) {
	frame, key, err := c.open(a.KeyID, id, t)
	if err != nil {
		return nil, err
	}
	fail := func(format string, args ...any) ([]byte, error) { return nil, deltaError(format, args...) }
	act, _, err := openActivation(a.Activation, []PublicKey{key})
	if err != nil {
		return fail("%w", err)
	}
	payload, err := undo(frame, dictionary, act.PayloadBytes, codedWindow(len(dictionary)))
	if err != nil {
		return fail("%w", err)
	}
	if hash := payloadHash(payload); hash != act.PayloadBLAKE3 {
		return fail("the decoded payload has hash %s, but the activation specifies %s", hash, act.PayloadBLAKE3)
	}
	return payload, nil
}

// DecodeCandidate is like Decode for a rollout candidate, which has no activation. The output is
// limited to the delta's window and must match the signature of s.
func DecodeCandidate(c Coding, s Sealed, dictionary []byte, t TrustedKeys) ([]byte, error) {
	return DecodeCandidateWithID(c, s, dictionary, DictionaryOf(dictionary), t)
}

// DecodeCandidateWithID is to DecodeCandidate what DecodeWithID is to Decode.
func DecodeCandidateWithID(c Coding, s Sealed, dictionary []byte, id DictionaryID, t TrustedKeys) ([]byte, error) {
	frame, _, err := c.open(s.KeyID, id, t)
	if err != nil {
		return nil, err
	}
	var h zstd.Header
	if err = h.Decode(frame); err == nil {
		window := codedWindow(len(dictionary))
		s.Payload, err = undo(frame, dictionary, int64(min(h.FrameContentSize, uint64(window))), window)
	}
	if err == nil {
		_, err = newOpener().signature(s, t)
	}
	if err != nil {
		return nil, deltaError("%w", err)
	}
	return s.Payload, nil
}

func deltaError(format string, args ...any) error {
	return fmt.Errorf("decoding the payload delta: "+format, args...)
}

// open verifies that the trusted key signer signed c for this dictionary, and returns c's frame.
func (c Coding) open(signer KeyID, id DictionaryID, t TrustedKeys) ([]byte, PublicKey, error) {
	fail := func(format string, args ...any) ([]byte, PublicKey, error) {
		return nil, PublicKey{}, deltaError(format, args...)
	}
	key, ok := t.find(signer)
	if !ok {
		return fail("signing key %s is not trusted", safetext.Quote(signer))
	}
	sig, err := parseSignature(c.Signature)
	if err != nil {
		return fail("its signature %w", err)
	}
	if id == (DictionaryID{}) {
		return fail("no dictionary is available")
	}
	if !key.verify(signedCoding(id, c.Body), sig) {
		return fail("its signature does not verify with key %s; the body or the compression dictionary may differ from the signed one", key.ID())
	}
	frame, ok := bytes.CutPrefix(c.Body, append(dictionaryMagic[:], id[:]...))
	if !ok {
		return fail("body does not start with the dcz magic number and the dictionary hash")
	}
	return frame, key, nil
}

// undo decompresses a delta frame and checks that the result is exactly size bytes.
func undo(frame, dictionary []byte, size int64, window int) ([]byte, error) {
	if err := checkFrame(frame, size, window); err != nil {
		return nil, err
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderDictRaw(0, dictionary), zstd.WithDecoderConcurrency(1),
		zstd.WithDecoderMaxWindow(uint64(window)), zstd.WithDecoderMaxMemory(uint64(max(size, int64(window)))), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, err
	}
	defer dec.Close()
	payload, err := dec.DecodeAll(frame, nil)
	if err != nil {
		return nil, err
	}
	if int64(len(payload)) != size {
		return nil, fmt.Errorf("the decoded payload has %d bytes, but the activation specifies %d", len(payload), size)
	}
	return payload, nil
}
