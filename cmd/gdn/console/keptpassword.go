package console

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"

	"github.com/guardyn-edge/guardyn/cmd/gdn/console/form"
	"github.com/guardyn-edge/guardyn/zone/password"
)

// A keptPassword lets a password outlive a question or a refusal, although no page may repeat it. The
// returned form holds its hash, encrypted with a key that is derived from the session's secret. So only
// that session can use it, on any control plane, and the page gives nothing to guess against.
type keptPassword struct {
	// given reports whether the submission has a typed or a kept password.
	given bool
	hash  string
	err   error
}

// keepPassword reads the password of a field from the submission, and keeps it in f.
func (r *request) keepPassword(f *form.Form, field *form.Field) (p keptPassword) {
	name := field.Name + ".kept"
	typed, kept := r.PostForm.Get(field.Name), r.PostForm.Get(name)
	isHidden := r.PostForm.Get(field.Parent) != authPassword
	if isHidden || typed+kept == "" {
		return keptPassword{err: form.ErrRequired}
	}
	key := sha256.Sum256([]byte("kept password\x00" + r.secret))
	block, _ := aes.NewCipher(key[:])             // the key has a valid size
	box, _ := cipher.NewGCMWithRandomNonce(block) // the block is one of AES
	place := []byte(r.param("host") + " " + field.Name)

	p.given = true
	if typed != "" {
		p.hash, p.err = password.Hash(typed)
	} else {
		sealed, _ := base64.RawURLEncoding.DecodeString(kept) // damaged text fails to open
		opened, err := box.Open(nil, nil, sealed, place)
		if err != nil {
			return keptPassword{err: form.ErrRequired}
		}
		p.hash = string(opened)
	}
	if p.err == nil {
		sealed := box.Seal(nil, nil, []byte(p.hash), place)
		f.Hidden = append(f.Hidden, name, base64.RawURLEncoding.EncodeToString(sealed))
		field.Example("As you typed it").Hint("Your password is kept. Type another to replace it.")
	}
	return p
}
