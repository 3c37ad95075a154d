package password

import (
	"github.com/tg123/go-htpasswd"
	"golang.org/x/crypto/bcrypt"

	"github.com/guardyn-edge/guardyn/internal/syntax/passwordhash"
)

// longestPassword is the longest that htpasswd accepts. The work of every scheme but bcrypt grows with
// the length, which the client chooses.
const longestPassword = 255

// legacyParsers reads the schemes other than bcrypt.
var legacyParsers = map[passwordhash.Scheme]htpasswd.PasswdParser{
	passwordhash.SHACrypt:   htpasswd.AcceptCryptSha,
	passwordhash.MD5Crypt:   htpasswd.AcceptMd5,
	passwordhash.SHA1:       htpasswd.AcceptSha,
	passwordhash.SaltedSHA1: htpasswd.AcceptSsha,
}

// Compare returns nil if hash is that of password. It does the work at once, unlike a [Checker].
func Compare(hash, password []byte) error {
	parsed, err := passwordhash.Parse(string(hash))
	if err != nil {
		return err
	}
	if parsed.Scheme == passwordhash.Bcrypt {
		return bcrypt.CompareHashAndPassword(hash, password)
	}
	encoded, err := legacyParsers[parsed.Scheme](string(hash))
	if err != nil || len(password) > longestPassword || !encoded.MatchesPassword(string(password)) {
		return ErrWrong // the library's error would quote the hash
	}
	return nil
}

// Decoy returns a hash that takes as long to check as the slowest of a site's, and matches no password.
// Check it for an unknown user, so that the delay does not reveal which users exist.
func Decoy(hashes map[string]string) string {
	var slowest passwordhash.Hash
	for _, text := range hashes {
		h, _ := passwordhash.Parse(text) // a served zone has only valid hashes
		// The text breaks ties, so that a zone always compiles to the same rules.
		if h.Work > slowest.Work || (h.Work == slowest.Work && h.Decoy > slowest.Decoy) {
			slowest = h
		}
	}
	return slowest.Decoy
}
