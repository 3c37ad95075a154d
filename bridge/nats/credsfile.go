package nats

import (
	"github.com/nats-io/nats.go"

	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// credentialsFile is like nats.UserCredentials, but accepts the encodings of textfile. It reads the file
// for each connection, so that a renewed JWT takes effect.
func credentialsFile(path string) nats.Option {
	load := func() (o nats.Options, err error) {
		text, err := textfile.ReadFile(path, session.MaxSecretBytes)
		if err == nil {
			err = nats.UserCredentialBytes(newline.ToLF(text))(&o)
		}
		return o, err
	}
	return nats.UserJWT(func() (string, error) {
		o, err := load()
		if err != nil {
			return "", err
		}
		return o.UserJWT()
	}, func(nonce []byte) ([]byte, error) {
		o, err := load()
		if err != nil {
			return nil, err
		}
		return o.SignatureCB(nonce)
	})
}

// checkCredentialsFile signs with the file, as each connection will.
func checkCredentialsFile(path string) error {
	var o nats.Options
	err := credentialsFile(path)(&o)
	if err == nil {
		_, err = o.SignatureCB([]byte("nonce"))
	}
	return err
}
