package zonecmd

import (
	"filippo.io/age"

	"github.com/guardyn-edge/guardyn/internal/syntax/sealedkey"
	"github.com/guardyn-edge/guardyn/zone"
)

// recipientLabel records the recipient in an age header.
type recipientLabel string

// Wrap implements age.Recipient. It does not use the file key.
func (r recipientLabel) Wrap([]byte) ([]*age.Stanza, error) {
	return []*age.Stanza{{Type: sealedkey.Stanza, Args: []string{string(r)}}}, nil
}

// sameUpload reports whether saved has the certificate of next, and therefore its private key,
// encrypted to recipient. Encryption is randomised, so the encrypted keys always differ.
func sameUpload(saved, next zone.TLSHost, recipient string) bool {
	return sameCertificate(saved, next) && sealedkey.Recipient(saved.SealedKey) == recipient
}

func sameCertificate(saved, next zone.TLSHost) bool {
	next, err := next.Normalize()
	return err == nil && saved.Certificate == next.Certificate
}
