package zone

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
)

// MaxRDATA is the maximum wire size of a record's RDATA in bytes (RFC 1035 §3.2.1).
const MaxRDATA = 65535

// ParseContent returns the normal form of RDATA text for type t. Names are absolute even without a
// trailing dot. The error lists every problem, with 1-based byte positions.
//
// In the result, addresses follow RFC 5952 and numbers have no leading zeros. Names are formatted
// like [Name], with "." for the root and escapes for other bytes (RFC 1035 §5.1). Any type may be
// written as \# LENGTH HEX (RFC 3597 §5); known types are converted to their usual form.
//
// The target of an ALIAS may follow "A" or "AAAA"; see [AliasType].
//
// TXT, SPF and AVC input that starts with a quote is a sequence of character-strings (RFC 1035
// §5.1). Other input is one value, including its spaces, which is split every 255 octets. Strings
// that equal such a split are normalised to one unquoted value, and others are each quoted.
// Printable ASCII is literal except for \" and \\, and other bytes are written as \DDD.
func ParseContent(t RRType, content string) (string, error) {
	return parseContent(t, content, nameBase{})
}

// nameBase controls how names in RDATA are resolved.
type nameBase struct {
	// at is the expansion of "@". If empty, "@" is invalid.
	at string
	// origin is appended to relative names. It has no trailing dot, and "" is the root.
	origin string
	// strict rejects single-label names without a trailing dot, since a target like "mail" rarely
	// means a top-level domain.
	strict bool
	// anyOctet accepts unusual characters without an escape, as zone files do.
	anyOctet bool
}

// parseContent is like ParseContent but resolves names using the given nameBase.
func parseContent(t RRType, content string, in nameBase) (string, error) {
	if err := t.Storable(); err != nil {
		return "", err
	}
	s, err := parseRDATA(t, content, in)
	if in.strict {
		err = cmp.Or(checkQuoting(t, content), err)
	}
	if err != nil {
		return "", fmt.Errorf("%s content %s: %w", t, quote(content), err)
	}
	return s, nil
}

func parseRDATA(t RRType, content string, in nameBase) (string, error) {
	if isGeneric(content) && t != TypeALIAS {
		return parseGeneric(t, content)
	}
	switch t {
	case TypeA:
		return parseA(content)
	case TypeAAAA:
		return parseAAAA(content)
	case TypeTXT, TypeSPF, TypeAVC:
		return parseByteString(content)
	}
	if content == "" {
		return "", errors.New("must not be empty")
	}
	switch t {
	case TypeALIAS:
		return parseAlias(content, in)
	case TypeCNAME, TypeNS, TypePTR, TypeDNAME:
		return parseNumbersAndTarget(content, in)
	case TypeMX:
		return parseNumbersAndTarget(content, in, "preference")
	case TypeSRV:
		return parseNumbersAndTarget(content, in, "priority", "weight", "port")
	case TypeCAA:
		return parseCAA(content)
	default:
		return parseByLibrary(t, content, in)
	}
}

func parseA(s string) (string, error) {
	a, err := netip.ParseAddr(strings.TrimSpace(s))
	switch {
	case err != nil:
		return "", errors.New("not an IPv4 address such as 192.0.2.1 (four numbers 0 to 255, without leading zeros)")
	case !a.Is4():
		return "", errors.New("this is an IPv6 address; its record type is AAAA")
	}
	return printAddr(a, s), nil
}

func parseAAAA(s string) (string, error) {
	a, err := netip.ParseAddr(strings.TrimSpace(s))
	switch {
	case err != nil:
		return "", errors.New("not an IPv6 address such as 2001:db8::1")
	case a.Is4():
		return "", errors.New("this is an IPv4 address; its record type is A")
	case a.Zone() != "":
		return "", errors.New("a record cannot hold an address with a zone (%); remove the IPv6 scope suffix")
	}
	return printAddr(a, s), nil
}

// printAddr formats a. It returns s without allocating if the text is the same.
func printAddr(a netip.Addr, s string) string {
	var buf [64]byte
	if b := a.AppendTo(buf[:0]); string(b) != s {
		return string(b)
	}
	return s
}

// parseNumbersAndTarget parses one 16-bit number for each of numbers, followed by a name.
func parseNumbersAndTarget(content string, in nameBase, numbers ...string) (string, error) {
	words := fields(content)
	if in.origin == "" && normalNumbersAndTarget(content, len(numbers)) && in.admits(words[len(words)-1]) == nil {
		return content, nil
	}
	if len(words) != len(numbers)+1 {
		want := strings.Join(append(numbers, "target"), " ")
		return "", fmt.Errorf("got %d fields; expected: %s", len(words), want)
	}
	var errs []error
	var b strings.Builder
	for i, field := range numbers {
		n, err := parseNumber(words[i], field, 0, 65535)
		if err != nil {
			errs = append(errs, err)
		}
		b.WriteString(strconv.FormatUint(n, 10))
		b.WriteByte(' ')
	}
	target, err := foldTarget(words[len(numbers)], in)
	if err != nil {
		errs = append(errs, err)
	}
	b.WriteString(target)
	return b.String(), errors.Join(errs...)
}

// normalNumbersAndTarget reports whether s is n 16-bit numbers and a name, all in normal form.
func normalNumbersAndTarget(s string, n int) bool {
	for range n {
		v, i := 0, 0
		for ; i < len(s) && s[i] >= '0' && s[i] <= '9'; i++ {
			if v = v*10 + int(s[i]-'0'); v > 65535 {
				return false
			}
		}
		if i == 0 || i > 1 && s[0] == '0' || i == len(s) || s[i] != ' ' {
			return false
		}
		s = s[i+1:]
	}
	return s == "." || normalName(s)
}
