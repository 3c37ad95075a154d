package console_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/url"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-webauthn/webauthn/protocol/webauthncbor"
)

// Flags of authenticator data.
const (
	userPresent  = 0x01
	userVerified = 0x04
	hasKey       = 0x40
)

// authenticator holds one passkey. The browser tests use Chromium's instead.
type authenticator struct {
	key      *ecdsa.PrivateKey
	id, user string
	flags    byte
	counter  uint32 // synchronised passkeys leave it at 0
	origin   string // replaces that of the page
}

func newAuthenticator() *authenticator {
	return &authenticator{key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), id: rand.Text(), flags: userPresent | userVerified}
}

var base64URL = base64.RawURLEncoding.EncodeToString

type passkeyOptions struct {
	Challenge string `json:"challenge"`
	User      struct {
		ID string `json:"id"`
	} `json:"user"`
}

func (p *page) passkeyOptions() passkeyOptions {
	var options map[string]passkeyOptions
	body := p.submit("passkey", "do", "passkey-options").want(200).body
	check(json.Unmarshal([]byte(body), &options))
	return options["publicKey"]
}

// signedData returns the client data and the start of the authenticator data.
func (a *authenticator) signedData(p *page, kind, challenge string, flags byte) (clientData, authData []byte) {
	origin := strings.TrimSuffix(p.visitor.base, "/console")
	host := sha256.Sum256([]byte(must(url.Parse(origin)).Hostname()))
	if a.origin != "" {
		origin = a.origin
	}
	clientData = must(json.Marshal(map[string]string{"type": kind, "challenge": challenge, "origin": origin}))
	return clientData, binary.BigEndian.AppendUint32(append(host[:], a.flags|flags), a.counter)
}

func (a *authenticator) credential(response map[string]string) string {
	id := base64URL([]byte(a.id))
	return string(must(json.Marshal(map[string]any{"id": id, "rawId": id, "type": "public-key", "response": response})))
}

// create returns the response to a registration on the account page.
func (a *authenticator) create(p *page) string {
	options := p.passkeyOptions()
	a.user = options.User.ID
	clientData, authData := a.signedData(p, "webauthn.create", options.Challenge, hasKey)
	point := must(a.key.PublicKey.Bytes())
	coseKey := must(webauthncbor.Marshal(map[int]any{1: 2, 3: -7, -1: 1, -2: point[1:33], -3: point[33:]}))
	authData = slices.Concat(authData, make([]byte, 16), []byte{0, byte(len(a.id))}, []byte(a.id), coseKey)
	attestation := must(webauthncbor.Marshal(map[string]any{"fmt": "none", "attStmt": map[string]any{}, "authData": authData}))
	return a.credential(map[string]string{"clientDataJSON": base64URL(clientData), "attestationObject": base64URL(attestation)})
}

// sign returns the response to a challenge on the sign-in page.
func (a *authenticator) sign(p *page, challenge string) string {
	clientData, authData := a.signedData(p, "webauthn.get", challenge, 0)
	clientHash := sha256.Sum256(clientData)
	digest := sha256.Sum256(slices.Concat(authData, clientHash[:]))
	return a.credential(map[string]string{
		"clientDataJSON": base64URL(clientData), "authenticatorData": base64URL(authData), "userHandle": a.user,
		"signature": base64URL(must(ecdsa.SignASN1(rand.Reader, a.key, digest[:]))),
	})
}

func (v *visitor) addPasskey() *authenticator {
	a, account := newAuthenticator(), v.get("/account")
	account.submit("passkey", "credential", a.create(account)).want(303)
	return a
}

func (v *visitor) usePasskey(a *authenticator) *page {
	entrance := v.get("/sign-in")
	return entrance.submit("passkey", "credential", a.sign(entrance, entrance.passkeyOptions().Challenge))
}
