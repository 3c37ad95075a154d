package nodejoin

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/seal"
)

const tokenPrefix = "gdnjoin_"

// ErrMistyped reports text that is not a whole join token.
var ErrMistyped = errors.New("the join token is mistyped or incomplete; copy the whole command again")

// Token is what an operator takes to a new node.
type Token struct {
	// Signer authenticates the control plane to the node.
	Signer seal.PublicKey
	// Secret authenticates the node to the control plane.
	Secret string
	// Key decrypts what the operator has left for the node. The control plane never receives it.
	Key Key
}

// Encode returns the token as one word that needs no quoting.
func (t Token) Encode() string {
	body := slices.Concat(keyBytes(t.Signer), t.Key[:], []byte(t.Secret))
	body = binary.BigEndian.AppendUint32(body, crc32.ChecksumIEEE(body))
	return tokenPrefix + base64.RawURLEncoding.EncodeToString(body)
}

// Fingerprint identifies the token without revealing it.
func (t Token) Fingerprint() string {
	sum := sha256.Sum256([]byte(t.Encode()))
	return hex.EncodeToString(sum[:8])
}

// ParseToken reverses Encode. Its only error is ErrMistyped.
func ParseToken(text string) (Token, error) {
	const secretOffset = ed25519.PublicKeySize + len(Key{})
	encoded, hasPrefix := strings.CutPrefix(strings.TrimSpace(text), tokenPrefix)
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	end := len(raw) - crc32.Size
	if !hasPrefix || err != nil || end <= secretOffset {
		return Token{}, ErrMistyped
	}
	if crc32.ChecksumIEEE(raw[:end]) != binary.BigEndian.Uint32(raw[end:]) {
		return Token{}, ErrMistyped
	}
	signer, err := seal.ParsePublicKey(hex.EncodeToString(raw[:ed25519.PublicKeySize]))
	if err != nil {
		return Token{}, ErrMistyped
	}
	return Token{Signer: signer, Key: Key(raw[ed25519.PublicKeySize:]), Secret: string(raw[secretOffset:end])}, nil
}

// Key is an AES-GCM key.
type Key [16]byte

// NewKey returns a random key.
func NewKey() (k Key) {
	rand.Read(k[:]) // never fails
	return k
}

// Purpose is the additional data of an encrypted value, so that one cannot stand in for another.
type Purpose string

// The values that an operator leaves for a node.
const (
	Settings   Purpose = "settings"   // a JSON object of variables
	Identities Purpose = "identities" // the value of GUARDYN_SECRET_IDENTITIES
)

// Encrypt returns the nonce and the ciphertext in base64.
func (k Key) Encrypt(purpose Purpose, plain []byte) string {
	sealed := k.aead().Seal(nil, nil, plain, []byte(purpose))
	return base64.StdEncoding.EncodeToString(sealed)
}

// Decrypt reverses Encrypt.
func (k Key) Decrypt(purpose Purpose, text string) ([]byte, error) {
	sealed, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	return k.aead().Open(nil, nil, sealed, []byte(purpose))
}

func (k Key) aead() cipher.AEAD {
	block, _ := aes.NewCipher(k[:])                // the size is valid
	aead, _ := cipher.NewGCMWithRandomNonce(block) // accepts every AES block
	return aead
}
