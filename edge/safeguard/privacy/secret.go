package privacy

import (
	"path"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/internal/syntax/requesttarget"
)

// HasSecret reports whether a URL has a credential, an email address or a word that looks generated.
func HasSecret(path, query string) bool {
	for segment := range strings.SplitSeq(path, "/") {
		if isSecretSegment(segment) {
			return true
		}
	}
	return namesCredential(query) || identifies(query, isBuilt(path))
}

// Mask replaces each segment of a path that has a secret.
func Mask(path, replacement string) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if isSecretSegment(segment) {
			segments[i] = replacement
		}
	}
	return strings.Join(segments, "/")
}

func isSecretSegment(segment string) bool {
	_, parameters, _ := strings.Cut(segment, ";") // as in cart;jsessionid=1
	return parameters != "" || identifies(segment, isBuilt(segment))
}

func namesCredential(query string) bool {
	return credential.InRequest(nil, strings.ReplaceAll(query, ";", "&"), nil)
}

// isBuilt reports whether build tools mark files of this type with a hash of their content, as
// in index-Ds7jF-d9.js or app.css?v=3f9a2c71.
func isBuilt(file string) bool {
	switch path.Ext(file) {
	case ".js", ".mjs", ".css", ".wasm", ".woff", ".woff2", ".ttf", ".otf":
		return true
	}
	return false
}

var (
	emailAddress = regexp.MustCompile(`[^=/]@[\pL\pN.-]+\.\pL{2}`)
	pixelDensity = regexp.MustCompile(`@[0-9.]+x\.`) // as in logo@2x.png
)

// identifies reports whether a part of a URL has an email address or, unless a hash is expected
// there, a generated word.
func identifies(text string, expectsHash bool) bool {
	text = requesttarget.Decode(text)
	if strings.Contains(text, "@") && emailAddress.MatchString(pixelDensity.ReplaceAllString(text, ".")) {
		return true
	}
	if expectsHash {
		return false
	}
	for word := range strings.FieldsFuncSeq(text, EndsWord) {
		if IsGenerated(word) {
			return true
		}
	}
	return false
}

// EndsWord reports whether c is outside the alphabet of tokens, which is that of base64url.
func EndsWord(c rune) bool {
	return !isDigit(c) && !isUpper(c) && !isLower(c) && c != '-' && c != '_'
}

func isDigit(c rune) bool { return '0' <= c && c <= '9' }
func isUpper(c rune) bool { return 'A' <= c && c <= 'Z' }
func isLower(c rune) bool { return 'a' <= c && c <= 'z' }

// The lengths of generated words.
const (
	shortToken = 8
	// LongToken is a length that few names reach without a hyphen or an underscore.
	LongToken = 16
)

// IsGenerated reports whether a word looks like a random token instead of a chosen name.
//
// Names consist of short parts, and seldom have an irregularity: a capital inside a part, or a
// change between letters and digits. sunset-1024x768 has two, around the x. Xk3fPq9L has five.
func IsGenerated(word string) bool {
	const usualIrregularities = 2
	if len(word) < shortToken {
		return false
	}
	isLong := len(word) >= LongToken
	if isLong && strings.Trim(word, "0123456789abcdef-") == "" { // such as a UUID
		return true
	}
	isAllCapitals := !isLong && !strings.ContainsFunc(word, isLower) // such as CHANGELOG
	irregularities := 0
	for part := range strings.FieldsFuncSeq(word, func(c rune) bool { return c == '-' || c == '_' }) {
		if len(part) >= LongToken {
			return true
		}
		for i := 1; i < len(part); i++ {
			previous, c := rune(part[i-1]), rune(part[i])
			if isDigit(previous) != isDigit(c) || (isUpper(c) && !isAllCapitals) {
				irregularities++
			}
		}
	}
	return irregularities > usualIrregularities
}
