package zone

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/miekg/dns"
)

// ParseOwner parses the absolute name of a record. Unlike [ParseName], it accepts any octet in a
// label (RFC 2181 §11). Characters other than letters, digits and -_/*+= must be escaped as \X or
// \DDD. The result uses \DDD for all of them, so every dot in its text separates two labels.
//
// Unicode is converted to A-labels, except in a DNS-SD instance name, which stays UTF-8.
func ParseOwner(s string) (Name, error) {
	s = escapeInstance(s)
	if n, err := ParseName(s); err == nil {
		return n, nil
	}
	labels, err := parseLabels(s, false)
	if err == nil {
		err = checkLastLabel(labels)
	}
	if err != nil {
		return Name{}, fmt.Errorf("name %s: %w", quote(s), err)
	}
	return ownerOf(labels), nil
}

// ParseOwnerIn is like [ParseNameIn], but accepts the labels that [ParseOwner] does.
func ParseOwnerIn(zone Name, s string) (Name, error) {
	s = escapeInstance(s)
	if n, err := ParseNameIn(zone, s); err == nil {
		return n, nil
	}
	labels, err := parseLabels(s, false)
	if err != nil {
		return Name{}, fmt.Errorf("name %s: %w", quote(s), err)
	}
	n := ownerOf(labels)
	switch {
	case n.Under(zone):
		return n, nil
	case dns.IsFqdn(s):
		return Name{}, fmt.Errorf("name %s is outside the zone %s", quote(s), zone)
	}
	return ParseOwner(n.s + "." + zone.s)
}

// instanceName captures the instance in a DNS-SD name, such as "Printer" in "Printer._ipp._tcp".
var instanceName = regexp.MustCompile(`(?i)^(.+?)\._[a-z0-9-]+\._(?:tcp|udp)(?:\.|$)`)

// escapeInstance escapes the UTF-8 of a DNS-SD instance name, which must not be converted to an
// A-label (RFC 6763 §4.1.1).
func escapeInstance(s string) string {
	if !strings.Contains(s, "._") || !strings.ContainsFunc(s, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return s
	}
	m := instanceName.FindStringSubmatch(s)
	if m == nil || !utf8.ValidString(s) {
		return s
	}
	var b []byte
	for i, escaped := 0, false; i < len(m[1]); i++ {
		switch c := s[i]; {
		case c < utf8.RuneSelf:
			b, escaped = append(b, c), c == '\\' && !escaped
		case escaped:
			b, escaped = fmt.Appendf(b, "%03d", c), false
		default:
			b = fmt.Appendf(b, `\%03d`, c)
		}
	}
	return string(b) + s[len(m[1]):]
}

// IsPlain reports whether [ParseName] accepts n. Only the name of a record can fail this test.
func (n Name) IsPlain() bool {
	_, err := ParseName(n.s)
	return err == nil
}

// literalInOwner reports whether the octet c needs no escape in the name of a record.
func literalInOwner(c byte) bool {
	return alphanumeric(c) || strings.IndexByte("-_/*+=", c) >= 0
}

func alphanumeric(c byte) bool { return digit(c) || 'a' <= c|0x20 && c|0x20 <= 'z' }

func ownerOf(labels []string) Name {
	var b []byte
	for i, label := range labels {
		if i > 0 {
			b = append(b, '.')
		}
		for _, c := range []byte(label) {
			if literalInOwner(c) {
				b = append(b, c)
			} else {
				b = fmt.Appendf(b, `\%03d`, c)
			}
		}
	}
	return Name{string(b)}
}

// unusualOctet returns the first unescaped ASCII character of a name that suggests a mistake, such
// as a URL or an email address.
func unusualOctet(name string) (c byte, found bool) {
	for i := 0; i < len(name); i++ {
		if c = name[i]; c == '\\' {
			i++
		} else if c != '.' && c < utf8.RuneSelf && !literalInOwner(c) {
			return c, true
		}
	}
	return 0, false
}

// parseLabels returns the lower-case labels of a name, with U-labels converted to A-labels. Unless
// anyOctet is set, unusual characters must be escaped.
func parseLabels(s string, anyOctet bool) ([]string, error) {
	if s == "" || s == "." {
		_, err := foldName(s)
		return nil, err
	}
	if c, found := unusualOctet(s); found && !anyOctet {
		return nil, fmt.Errorf(`%s is not a letter, digit, hyphen or underscore; if it is part of the name, write it as \%03d`,
			quote(string(rune(c))), c)
	}
	parts := strings.Split(s, ".")
	for i, part := range parts {
		if strings.Contains(part, `\`) || !strings.ContainsFunc(part, func(r rune) bool { return r >= utf8.RuneSelf }) {
			continue
		}
		var err error
		if parts[i], err = foldName(part); err != nil {
			return nil, fmt.Errorf(`%w; write raw octets as \DDD`, err)
		}
	}
	return unescapeLabels(strings.Join(parts, "."))
}

// checkLastLabel rejects absolute names that are most likely incomplete.
func checkLastLabel(labels []string) error {
	switch last := labels[len(labels)-1]; {
	case allDigits(last):
		return errors.New("the last label is all digits, which suggests an IP address or an incomplete name")
	case last == "*" && len(labels) == 1:
		return errors.New("a wildcard needs a parent domain, as in *.example.com")
	}
	return nil
}

// ownerText decodes a [Name] with ParseOwner.
type ownerText Name

func (o *ownerText) UnmarshalText(b []byte) error {
	if len(b) == 0 {
		*o = ownerText{}
		return nil
	}
	return unmarshal((*Name)(o), string(b), ParseOwner)
}
