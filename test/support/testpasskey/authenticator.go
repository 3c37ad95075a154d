// Package testpasskey is a WebAuthn authenticator for tests that have no browser.
package testpasskey

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json/v2"
	"net/url"
	"slices"

	"github.com/go-webauthn/webauthn/protocol/webauthncbor"
)

// Flags of authenticator data.
const (
	UserPresent    = 0x01
	userVerified   = 0x04
	BackupEligible = 0x08
	hasKey         = 0x40
)

// Authenticator holds one passkey. It can be stored as JSON.
type Authenticator struct {
	Key      []byte // a P-256 private key
	ID, User string
	Flags    byte
	Counter  uint32 // synchronised passkeys leave it at 0
	// IsUnsorted imitates the authenticators that leave the fields of their public key unsorted, which CTAP2 forbids.
	IsUnsorted bool
}

// New returns an authenticator with a new key.
func New() *Authenticator {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	return &Authenticator{Key: must(key.Bytes()), ID: rand.Text(), Flags: UserPresent | userVerified}
}

// Options are what a server sends to begin a registration or a sign-in.
type Options struct {
	Challenge string `json:"challenge"`
	User      struct {
		ID string `json:"id"`
	} `json:"user"`
}

// Create returns the response to a registration on a page of the given origin.
func (a *Authenticator) Create(origin string, options Options) string {
	a.User = options.User.ID
	clientData, authData := a.signedData(origin, "webauthn.create", options.Challenge, hasKey)
	point := must(a.privateKey().PublicKey.Bytes())
	coseKey := must(webauthncbor.Marshal(map[int]any{1: 2, 3: -7, -1: 1, -2: point[1:33], -3: point[33:]}))
	if a.IsUnsorted { // swap the first two fields, which have two bytes each
		coseKey = slices.Concat(coseKey[:1], coseKey[3:5], coseKey[1:3], coseKey[5:])
	}
	authData = slices.Concat(authData, make([]byte, 16), []byte{0, byte(len(a.ID))}, []byte(a.ID), coseKey)
	attestation := must(webauthncbor.Marshal(map[string]any{"fmt": "none", "attStmt": map[string]any{}, "authData": authData}))
	return a.credential(map[string]string{"clientDataJSON": base64URL(clientData), "attestationObject": base64URL(attestation)})
}

// Sign returns the response to the challenge of a sign-in.
func (a *Authenticator) Sign(origin, challenge string) string {
	clientData, authData := a.signedData(origin, "webauthn.get", challenge, 0)
	clientHash := sha256.Sum256(clientData)
	digest := sha256.Sum256(slices.Concat(authData, clientHash[:]))
	signature := must(ecdsa.SignASN1(rand.Reader, a.privateKey(), digest[:]))
	return a.credential(map[string]string{
		"clientDataJSON": base64URL(clientData), "authenticatorData": base64URL(authData),
		"userHandle": a.User, "signature": base64URL(signature),
	})
}

func (a *Authenticator) privateKey() *ecdsa.PrivateKey {
	return must(ecdsa.ParseRawPrivateKey(elliptic.P256(), a.Key))
}

// signedData returns the client data and the start of the authenticator data.
func (a *Authenticator) signedData(origin, kind, challenge string, flags byte) (clientData, authData []byte) {
	hostname := must(url.Parse(origin)).Hostname()
	host := sha256.Sum256([]byte(hostname))
	clientData = must(json.Marshal(map[string]string{"type": kind, "challenge": challenge, "origin": origin}))
	return clientData, binary.BigEndian.AppendUint32(append(host[:], a.Flags|flags), a.Counter)
}

func (a *Authenticator) credential(response map[string]string) string {
	id := base64URL([]byte(a.ID))
	return string(must(json.Marshal(map[string]any{"id": id, "rawId": id, "type": "public-key", "response": response})))
}

var base64URL = base64.RawURLEncoding.EncodeToString

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
