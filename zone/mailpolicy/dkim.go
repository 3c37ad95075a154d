package mailpolicy

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// minRSABits is the size of the smallest key that verifiers accept (RFC 8301 §3.2).
const minRSABits = 1024

const copyWholeKey = "copy the whole key into one record, which may be longer than 255 characters"

// checkDKIM checks a key record (RFC 6376 §3.6.1).
func checkDKIM(text string) *Fault {
	tags, malformed := parseTags(text)
	if len(malformed) > 0 {
		return malformedTag(malformed[0], Unusable)
	}
	values, fault := tagValues(tags)
	if fault != nil {
		return fault
	}
	if _, hasVersion := values["v"]; hasVersion && tags[0] != (tag{"v", "DKIM1"}) {
		return unusable("its version is wrong or is not the first tag (RFC 6376 §3.6.1)", `start the record with "v=DKIM1;"`)
	}
	encoded, hasKey := values["p"]
	if !hasKey {
		return unusable("it has no p= tag (RFC 6376 §3.6.1)", "add the public key, with a semicolon before p=")
	}
	if encoded == "" {
		return nil // the key is revoked
	}
	hashes, limitsHashes := values["h"]
	if limitsHashes && !slices.Contains(strings.Split(strings.ToLower(withoutWhitespace(hashes)), ":"), "sha256") {
		return unusable("h= does not allow sha256 (RFC 8301 §3.1)", "write h=sha256, or remove the tag")
	}
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(withoutWhitespace(encoded), "="))
	if err != nil {
		return unusable("the key in p= is cut off, or has characters that are not base64", copyWholeKey)
	}
	switch keyType := cmp.Or(values["k"], "rsa"); strings.ToLower(keyType) {
	case "rsa":
		return checkRSAKey(key)
	case "ed25519":
		return checkEd25519Key(key)
	default:
		return unusable("the key type "+quote(keyType)+" is unknown", "write k=rsa or k=ed25519, with a semicolon after it")
	}
}

func checkRSAKey(der []byte) *Fault {
	// RFC 6376 names PKCS #1, but its example and most signers use PKIX. Verifiers accept both.
	parsed, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		parsed, err = x509.ParsePKCS1PublicKey(der)
	}
	key, isRSA := parsed.(*rsa.PublicKey)
	switch {
	case err != nil && len(der) == ed25519.PublicKeySize:
		return unusable("the key in p= has the size of an Ed25519 key, but the key type is rsa", "write k=ed25519, or copy the whole RSA key")
	case err != nil:
		return unusable("the key in p= is cut off or damaged (RFC 6376 §3.6.1)", copyWholeKey)
	case !isRSA:
		return unusable("the key in p= is not an RSA key", "for Ed25519, write k=ed25519 and give only the 32 bytes of the key")
	case key.N.BitLen() < minRSABits:
		return unusable(fmt.Sprintf("the key has only %d bits (RFC 8301 §3.2)", key.N.BitLen()), "generate one with 2048 bits")
	}
	return nil
}

func checkEd25519Key(key []byte) *Fault {
	if len(key) == ed25519.PublicKeySize {
		return nil
	}
	return unusable(fmt.Sprintf("the key in p= has %d bytes, but an Ed25519 key has 32 (RFC 8463 §4.2)", len(key)),
		"give the whole key, without an ASN.1 header")
}
