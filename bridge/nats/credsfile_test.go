package nats

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/guardyn-edge/guardyn/test/support/testtext"
)

func TestCredentialsFileEncodings(t *testing.T) {
	user, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	seed, _ := user.Seed()
	path := filepath.Join(t.TempDir(), "user.creds")
	for name, data := range testtext.Encodings("-----BEGIN NATS USER JWT-----\na.b.c\n------END NATS USER JWT------\n\n" +
		"-----BEGIN USER NKEY SEED-----\n" + string(seed) + "\n------END USER NKEY SEED------\n") {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		var o nats.Options
		if err := credentialsFile(path)(&o); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if jwt, err := o.UserJWT(); err != nil || jwt != "a.b.c" {
			t.Errorf("%s: got JWT %q, %v", name, jwt, err)
		}
		if signature, err := o.SignatureCB([]byte("nonce")); err != nil || user.Verify([]byte("nonce"), signature) != nil {
			t.Errorf("%s: invalid signature, error %v", name, err)
		}
	}
}
