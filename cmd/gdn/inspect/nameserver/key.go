package nameserver

import (
	"cmp"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"regexp"
	"strings"

	"github.com/miekg/dns"
)

// A Key is a TSIG key (RFC 8945).
type Key struct {
	name, algorithm string // absolute
	secret          []byte
}

var algorithms = map[string]func() hash.Hash{
	dns.HmacMD5: md5.New, dns.HmacSHA1: sha1.New, dns.HmacSHA224: sha256.New224,
	dns.HmacSHA256: sha256.New, dns.HmacSHA384: sha512.New384, dns.HmacSHA512: sha512.New,
}

var (
	// keyComment matches a comment. Its group matches strings and values, which may contain "//" as
	// part of a base64 secret. Replacing each match with the group removes only the comments.
	keyComment = regexp.MustCompile(`(?is)("[^"\n]*"|\bsecret:?[ \t]+[\w/+=]+|:[ \t]*[\w/+=]+|[\w+][\w/+=]*)|/\*.*?\*/|(?:#|//)[^\n]*`)
	// keyField matches a setting of BIND, Knot or NSD, and captures its name and its value.
	keyField = regexp.MustCompile(`(?i)(?:^|[\s{;])(key|id:|name:|algorithm:?|secret:?)(?:\s*"([^"]*)"|\s+([^\s;{}"]+))`)
	keyLine  = regexp.MustCompile(`.+:.+`)
	// sectionStart matches the heading of a section of Knot or NSD, and captures its name.
	sectionStart = regexp.MustCompile(`(?m)^([\w-]+):[ \t]*$`)

	errSeveralKeys = errors.New("there is more than one key; copy only the key for this zone to a file")
)

// ParseKey reads one key, either as [ALGORITHM:]NAME:SECRET or in the configuration syntax of BIND,
// Knot or NSD. Its errors never quote the input, because any part of it may be the secret.
func ParseKey(text string) (*Key, error) {
	text = strings.NewReplacer("“", `"`, "”", `"`, "\u00a0", " ").Replace(text) // pasted from a web page
	text = strings.TrimSpace(keyComment.ReplaceAllString(text, "$1"))
	fields := map[string]string{}
	for _, m := range keyField.FindAllStringSubmatch(keySections(text), -1) {
		field := strings.ToLower(strings.TrimSuffix(m[1], ":"))
		if field == "key" || field == "id" {
			field = "name"
		}
		if _, repeated := fields[field]; repeated {
			return nil, errSeveralKeys
		}
		fields[field] = m[2] + strings.Trim(m[3], "'")
	}
	if len(fields) > 0 {
		return newKey(fields["algorithm"], fields["name"], fields["secret"])
	}
	if lines := keyLine.FindAllString(text, 2); len(lines) > 1 {
		return nil, errSeveralKeys
	}
	parts := strings.Split(strings.Trim(text, `"'`), ":")
	if len(parts) == 2 {
		if algorithms[algorithmName(parts[0])] != nil {
			return newKey(parts[0], "", parts[1])
		}
		parts = append([]string{dns.HmacSHA256}, parts...)
	}
	if len(parts) != 3 {
		return nil, errors.New(`expected one key, as ALGORITHM:NAME:SECRET or as a key "NAME" { ... }; statement from tsig-keygen`)
	}
	return newKey(parts[0], parts[1], parts[2])
}

// ParseSecret reads a secret in base64, or else a key of the given name as ParseKey does. It returns
// the secret in base64, and the algorithm of a key.
func ParseSecret(text, name string) (secret, algorithm string, err error) {
	if !strings.ContainsAny(text, ":{") {
		secret = strings.Join(strings.Fields(text), "")
		if _, err := base64.StdEncoding.DecodeString(secret); err != nil || secret == "" {
			return "", "", errors.New(`expected a secret in base64, or one key in the syntax of BIND, Knot or NSD`)
		}
		return secret, "", nil
	}
	k, err := ParseKey(text)
	if err != nil {
		return "", "", err
	}
	if k.name != dns.CanonicalName(name) {
		return "", "", fmt.Errorf("there is no key named %s; use the name in the file, or a file with only the secret", name)
	}
	return base64.StdEncoding.EncodeToString(k.secret), strings.TrimSuffix(k.algorithm, "."), nil
}

// keySections returns the key sections of a Knot or NSD configuration, because other sections use
// the same setting names. If text has no key section, it is returned unchanged.
func keySections(text string) string {
	var keys strings.Builder
	bodies := sectionStart.Split(text, -1)
	for i, heading := range sectionStart.FindAllStringSubmatch(text, -1) {
		if strings.EqualFold(heading[1], "key") {
			keys.WriteString(bodies[i+1])
		}
	}
	return cmp.Or(keys.String(), text)
}

func algorithmName(s string) string {
	s = "hmac-" + strings.TrimPrefix(dns.CanonicalName(strings.TrimSpace(s)), "hmac-") // NSD allows sha256
	if s == "hmac-md5." {
		return dns.HmacMD5
	}
	return s
}

func newKey(algorithm, name, secret string) (*Key, error) {
	k := &Key{name: dns.CanonicalName(strings.TrimSpace(name)), algorithm: algorithmName(algorithm)}
	if _, ok := dns.IsDomainName(k.name); !ok || k.name == "." || strings.ContainsAny(k.name, " \t\n") {
		return nil, errors.New("the key's name is missing or invalid; use the name that the server has for the key")
	}
	if algorithms[k.algorithm] == nil {
		return nil, errors.New("the algorithm must be hmac-sha256, hmac-sha384, hmac-sha512, hmac-sha224, hmac-sha1 or hmac-md5")
	}
	var err error
	k.secret, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.Join(strings.Fields(secret), ""), "="))
	if err != nil || len(k.secret) == 0 {
		return nil, errors.New("the secret is missing or is not base64; copy it again from the server's configuration")
	}
	return k, nil
}
