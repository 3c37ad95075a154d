// Package password hashes the passwords of a site's users, and reads htpasswd files.
package password

import (
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/bcrypt"

	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxLength is the number of bytes that bcrypt uses.
const maxLength = 72

// Hash returns the bcrypt hash of a password.
func Hash(password string) (string, error) {
	switch {
	case password == "":
		return "", errors.New("the password is empty")
	case len(password) > maxLength:
		return "", fmt.Errorf("the password has %d bytes, but bcrypt uses at most %d; choose a shorter one", len(password), maxLength)
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	return string(hash), err
}

// Matches reports whether hash is a bcrypt hash of password.
func Matches(hash, password string) bool {
	return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
}

// ParseHtpasswd returns the hashes in an htpasswd file by user name. Like nginx, it skips blank lines
// and comments, and ignores a third field. Errors never quote a hash, which may be a password.
func ParseHtpasswd(text string) (map[string]string, error) {
	users := map[string]string{}
	for i, line := range strings.Split(newline.ToLF(text), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		name, rest, ok := strings.Cut(line, ":")
		hash, _, _ := strings.Cut(rest, ":")
		name, hash = strings.TrimSpace(name), strings.TrimSpace(hash)
		var err error
		switch {
		case strings.Contains(line, "\x00"):
			err = textfile.ErrNUL
		case strings.HasPrefix(line, textfile.Mark): // it would become a part of the name
			err = textfile.ErrMark
		case !ok || hash == "":
			err = errors.New("write NAME:HASH, as htpasswd -B does")
		case users[name] != "":
			err = fmt.Errorf("user %q is listed twice; remove one", name)
		default:
			_, err = zone.LoadBalancer{Pools: []string{"any"}, Auth: &zone.Auth{Users: map[string]string{name: hash}}}.Normalize()
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		users[name] = hash
	}
	if len(users) == 0 {
		return nil, errors.New("there is no user; add one with htpasswd -B")
	}
	return users, nil
}
