package nodejoin

import (
	"errors"
	"testing"

	"github.com/guardyn-edge/guardyn/seal"
)

func TestEveryTypoInATokenIsDetected(t *testing.T) {
	key, err := seal.GenerateSigningKey()
	if err != nil {
		t.Fatal(err)
	}
	token := Token{Signer: key.Public(), Secret: "ABCDEFGHIJKLMNOPQRSTUVWXYZ", Key: NewKey()}
	text := token.Encode()
	if got, err := ParseToken(" " + text + "\r\n"); err != nil || got != token {
		t.Fatalf("got %v, %v", got, err)
	}
	for i := range text {
		replaced := []byte(text)
		replaced[i] ^= 1
		for _, typo := range []string{text[:i], text[:i] + text[i+1:], string(replaced)} {
			if _, err := ParseToken(typo); !errors.Is(err, ErrMistyped) {
				t.Errorf("%s: got %v", typo, err)
			}
		}
	}
}

func TestDecryptionNeedsTheKeyAndThePurpose(t *testing.T) {
	key := NewKey()
	text := key.Encrypt(Identities, []byte("identity"))
	if got, err := key.Decrypt(Identities, text); err != nil || string(got) != "identity" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := key.Decrypt(Settings, text); err == nil {
		t.Error("decrypted for another purpose")
	}
	if _, err := NewKey().Decrypt(Identities, text); err == nil {
		t.Error("decrypted with another key")
	}
}
