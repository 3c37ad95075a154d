package zone

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A character-string holds at most 255 octets (RFC 1035 §3.3).
const maxCharString = 255

// parseByteString normalises the content of TXT-like records. See [ParseContent].
func parseByteString(s string) (string, error) {
	if normalByteString(s) {
		return s, nil
	}
	all, err := readStrings(s)
	if err != nil {
		return "", err
	}
	return printStrings(all)
}

// printStrings returns the normal form of one or more character-strings.
func printStrings(all [][]byte) (string, error) {
	joined := bytes.Join(all, nil)
	if err := checkRDATASize(len(joined) + len(all)); err != nil {
		return "", err
	}
	if slices.EqualFunc(all, appendSplit(nil, joined), bytes.Equal) {
		return string(appendEscaped(nil, joined)), nil
	}
	return quoteStrings(all), nil
}

// appendSplit appends value as one or more character-strings.
func appendSplit(all [][]byte, value []byte) [][]byte {
	if len(value) == 0 {
		return append(all, nil)
	}
	return slices.AppendSeq(all, slices.Chunk(value, maxCharString))
}

func (t RRType) isText() bool { return t == TypeTXT || t == TypeSPF || t == TypeAVC }

// HasStringBoundaries reports whether the normalised record r is text whose strings end anywhere
// other than after every 255 octets.
func (r Record) HasStringBoundaries() bool {
	return r.Type.isText() && strings.HasPrefix(r.Content, `"`)
}

// JoinStrings returns the normalised record r with its text as one value.
func (r Record) JoinStrings() Record {
	if r.HasStringBoundaries() {
		all, _ := readCharStrings(r.Content) // normalised content is valid
		r.Content = string(appendEscaped(nil, bytes.Join(all, nil)))
	}
	return r
}

// checkQuoting rejects a TXT or CAA value whose delimiters would be served as data.
func checkQuoting(t RRType, content string) error {
	if t == TypeCAA {
		words := strings.Fields(content)
		content = strings.Join(words[min(2, len(words)):], " ")
	} else if !t.isText() {
		return nil
	}
	content = strings.TrimSpace(content)
	if rest, ok := strings.CutPrefix(content, "("); ok && strings.HasPrefix(strings.TrimSpace(rest), `"`) {
		return errors.New("parentheses are zone file syntax and would be served as data; give only the quoted strings")
	}
	first, _ := utf8.DecodeRuneInString(content)
	unicodeQuote := strings.ContainsRune("“”„‟‘’‚«»＂″", first)
	// 0x91 to 0x94 are the typographic quotes of Windows-1252.
	windowsQuote := content != "" && 0x91 <= content[0] && content[0] <= 0x94
	if unicodeQuote || windowsQuote {
		return errors.New(`typographic quotes are served as data; quote the value with straight quotes (")`)
	}
	return nil
}

// CheckBackslashes rejects text content with a backslash before a letter, as in C:\path. RFC 1035 drops
// such a backslash, but a user who types one record means to keep it. Files follow the RFC, because they are
// read again on every run.
func CheckBackslashes(t RRType, content string) error {
	if !t.isText() {
		return nil
	}
	for i := 0; i+1 < len(content); i++ {
		if content[i] != '\\' {
			continue
		}
		i++
		if next, _ := utf8.DecodeRuneInString(content[i:]); unicode.IsLetter(next) {
			return fmt.Errorf(`at character %d: \%c would be served as %[2]c: write \\ for a backslash`, i, next)
		}
	}
	return nil
}

// normalByteString is a fast check that s is already normalised. It returns false for text with
// escapes.
func normalByteString(s string) bool {
	if wireByteString(len(s)) > MaxRDATA {
		return false
	}
	for i := range len(s) {
		if c := s[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			return false
		}
	}
	return true
}

// wireByteString returns the wire size of n bytes encoded as character-strings.
func wireByteString(n int) int { return n + max(1, (n+maxCharString-1)/maxCharString) }

// readStrings decodes TXT content into character-strings. The error lists every invalid escape.
func readStrings(s string) ([][]byte, error) {
	if strings.HasPrefix(strings.TrimLeft(s, " \t\r\n"), `"`) {
		return readCharStrings(s)
	}
	value, _, errs := readUntil(s, 0, "")
	return appendSplit(nil, value), errors.Join(errs...)
}

// readUntil decodes s from start to the first unescaped character in stop, and returns its offset.
func readUntil(s string, start int, stop string) (value []byte, end int, errs []error) {
	for end = start; end < len(s) && strings.IndexByte(stop, s[end]) < 0; {
		c, n, why := unescape(s[end:])
		if why != "" {
			errs = append(errs, fmt.Errorf("at character %d: %s", end+1, why))
		}
		value, end = append(value, c), end+n
	}
	return value, end, errs
}

// readCharStrings decodes a sequence of character-strings, quoted or not. It splits oversized ones.
func readCharStrings(s string) (all [][]byte, err error) {
	var errs []error
	for i := 0; i < len(s); {
		switch s[i] {
		case ' ', '\t', '\r', '\n':
			i++
		case '"':
			value, end, bad := readUntil(s, i+1, `"`)
			if end == len(s) {
				bad = append(bad, fmt.Errorf("at character %d: the quote is not closed", i+1))
			}
			all, i, errs = appendSplit(all, value), end+1, append(errs, bad...)
		default:
			value, end, bad := readUntil(s, i, " \t\r\n\"")
			all, i, errs = appendSplit(all, value), end, append(errs, bad...)
		}
	}
	return all, errors.Join(errs...)
}

// unescape decodes the literal byte, \X or \DDD at the start of s, which must not be empty (RFC
// 1035 §5.1). n is the number of bytes consumed. why describes an invalid escape.
func unescape(s string) (octet byte, n int, why string) {
	if s[0] != '\\' {
		return s[0], 1, ""
	}
	if len(s) == 1 {
		return 0, 1, `the backslash at the end escapes nothing: write \\ for a backslash`
	}
	if !digit(s[1]) {
		return s[1], 2, ""
	}
	n = 2
	for n < 4 && n < len(s) && digit(s[n]) {
		n++
	}
	if n < 4 {
		return 0, n, s[:n] + ` is an incomplete decimal escape: write \DDD, or \\ for a backslash`
	}
	v := int(s[1]-'0')*100 + int(s[2]-'0')*10 + int(s[3]-'0')
	if v > 255 {
		return 0, 4, s[:4] + ` is over \255, the largest octet`
	}
	return byte(v), 4, ""
}

func digit(c byte) bool { return c >= '0' && c <= '9' }

// appendEscaped appends octets in normalised, escaped form.
func appendEscaped(b, octets []byte) []byte {
	for _, c := range octets {
		switch {
		case c == '"' || c == '\\':
			b = append(b, '\\', c)
		case c < ' ' || c > '~':
			b = append(b, '\\', '0'+c/100, '0'+c/10%10, '0'+c%10)
		default:
			b = append(b, c)
		}
	}
	return b
}

// escapeStrings converts character-strings to the form that the DNS library uses.
func escapeStrings(all [][]byte) []string {
	out := make([]string, len(all))
	for i, s := range all {
		out[i] = string(appendEscaped(nil, s))
	}
	return out
}

func quoteStrings(all [][]byte) string { return `"` + strings.Join(escapeStrings(all), `" "`) + `"` }
