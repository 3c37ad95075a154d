// Package passwordhash recognises the password hashes of htpasswd files. Its errors never quote a
// hash, which may be a password by mistake.
package passwordhash

import (
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Scheme is a hash function, named as messages show it.
type Scheme string

// The schemes.
const (
	Bcrypt     Scheme = "bcrypt"
	SHACrypt   Scheme = "SHA-crypt"
	MD5Crypt   Scheme = "MD5" // also Apache's variant, apr1
	SHA1       Scheme = "SHA-1"
	SaltedSHA1 Scheme = "salted SHA-1"
)

// These limit a password check to about a second. Caddy writes the highest cost.
const (
	minCost, maxCost     = 4, 14
	minRounds, maxRounds = 1000, 100_000
)

// defaultRounds applies to a SHA-crypt hash that names no number.
const defaultRounds = 5000

// Hash describes a valid hash.
type Hash struct {
	Scheme Scheme
	// Work roughly orders hashes by the time that a check takes, in rounds of a fast hash function.
	Work int
	// Decoy is a hash that takes as long to check, and matches no password.
	Decoy string
}

// Weak reports whether someone who obtains the hash can try millions of passwords a second.
func (h Hash) Weak() bool { return h.Scheme != Bcrypt && h.Scheme != SHACrypt }

// Each pattern captures the settings, the work factor if there is one, and the digest.
var (
	bcryptHash = regexp.MustCompile(`^(\$2[aby]\$(\d\d)\$)([./A-Za-z0-9]{53})$`)
	sha256Hash = regexp.MustCompile(`^(\$5\$(?:rounds=([1-9]\d{0,8})\$)?[\w./+-]{1,16}\$)([./A-Za-z0-9]{43})$`)
	sha512Hash = regexp.MustCompile(`^(\$6\$(?:rounds=([1-9]\d{0,8})\$)?[\w./+-]{1,16}\$)([./A-Za-z0-9]{86})$`)
	md5Hash    = regexp.MustCompile(`^(\$(?:apr1|1)\$()[\w./+-]{0,8}\$)([./A-Za-z0-9]{22})$`)
)

// Parse validates a hash.
func Parse(text string) (Hash, error) {
	if m := bcryptHash.FindStringSubmatch(text); m != nil {
		return parseBcrypt(m[1], m[2])
	}
	for _, pattern := range [...]*regexp.Regexp{sha256Hash, sha512Hash} {
		if m := pattern.FindStringSubmatch(text); m != nil {
			return parseSHACrypt(m[1], m[2], m[3])
		}
	}
	if m := md5Hash.FindStringSubmatch(text); m != nil {
		return Hash{MD5Crypt, 1000, m[1] + blank(m[3])}, nil
	}
	if h, ok := parseSHA1(text); ok {
		return h, nil
	}
	return Hash{}, errors.New("the password must be a bcrypt hash, or a SHA-crypt, apr1, MD5-crypt, {SHA} or {SSHA} one, " +
		"but not plain text or DES crypt; make one with gdn site hash-password or htpasswd -nB")
}

func parseBcrypt(settings, costText string) (Hash, error) {
	cost, _ := strconv.Atoi(costText) // the pattern admits only digits
	if cost < minCost || cost > maxCost {
		return Hash{}, fmt.Errorf("the hash has cost %d; hash the password again with a cost from %d to %d", cost, minCost, maxCost)
	}
	const roundsPerStep = 128
	return Hash{Bcrypt, roundsPerStep << cost, settings + "000000000000000000000u0000000000000000000000000000000"}, nil
}

func parseSHACrypt(settings, roundsText, digest string) (Hash, error) {
	rounds := defaultRounds
	if roundsText != "" {
		rounds, _ = strconv.Atoi(roundsText) // the pattern admits only digits
	}
	if rounds < minRounds || rounds > maxRounds {
		return Hash{}, fmt.Errorf("the hash has %d rounds, but must have %d to %d; hash the password again with htpasswd -nB", rounds, minRounds, maxRounds)
	}
	return Hash{SHACrypt, rounds, settings + blank(digest)}, nil
}

// parseSHA1 reads the forms of RFC 2307, in which any salt follows the digest.
func parseSHA1(text string) (h Hash, ok bool) {
	const digestSize, longestSalt = 20, 32
	label, encoded, _ := strings.Cut(text, "}")
	decoded, err := base64.StdEncoding.DecodeString(encoded)
	// The decoder skips line breaks.
	if err != nil || base64.StdEncoding.EncodeToString(decoded) != encoded {
		return h, false
	}
	switch saltSize := len(decoded) - digestSize; {
	case label == "{SHA" && saltSize == 0:
		h.Scheme = SHA1
	case label == "{SSHA" && saltSize >= 0 && saltSize <= longestSalt:
		h.Scheme = SaltedSHA1
	default:
		return h, false
	}
	h.Work = 1
	h.Decoy = label + "}" + base64.StdEncoding.EncodeToString(make([]byte, len(decoded)))
	return h, true
}

func blank(digest string) string { return strings.Repeat(".", len(digest)) }

// IsBcrypt reports whether a valid hash has the scheme that every node knows.
func IsBcrypt(text string) bool { return strings.HasPrefix(text, "$2") }

// IsCostly reports whether a valid hash is bcrypt with a cost that older nodes refuse.
func IsCostly(text string) bool {
	m := bcryptHash.FindStringSubmatch(text)
	return m != nil && m[2] > "12" // the cost has two digits
}
