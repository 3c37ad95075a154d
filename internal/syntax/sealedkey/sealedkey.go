// Package sealedkey reads the recipient that gdn records in an encrypted private key.
package sealedkey

import (
	"encoding/pem"
	"strings"
)

// Stanza is the type of the stanza with the recipient, which an age header otherwise does not identify.
// Decryption ignores stanzas of unknown types.
const Stanza = "guardyn-recipient"

// Recipient returns the recipient that an ASCII-armoured age file records, or "".
func Recipient(sealed string) string {
	file, _ := pem.Decode([]byte(sealed))
	if file == nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(file.Bytes), "\n-> "+Stanza+" ")
	recipient, _, _ := strings.Cut(rest, "\n")
	return recipient
}
