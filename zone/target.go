package zone

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/miekg/dns"
)

// foldTarget normalises a domain name in RDATA. Unlike a [Name], it may be the root or contain
// escaped bytes (RFC 1035 §5.1), as in first\.last.example.com.
func foldTarget(s string, in nameBase) (string, error) {
	if s == "@" {
		if in.at == "" {
			return "", errors.New(`"@" is not allowed here; use the full name`)
		}
		return in.at, nil
	}
	if err := in.admits(s); err != nil {
		return "", err
	}
	if in.origin != "" && !dns.IsFqdn(s) {
		s += "." + in.origin
	}
	if s == "." {
		return s, nil
	}
	s = escapeInstance(s)
	if n, err := ParseName(s); err == nil {
		return n.s, nil
	}
	escaped := strings.Contains(s, `\`)
	labels, err := parseLabels(s, in.anyOctet || escaped)
	t := printLabels(labels)
	if err == nil && (!escaped || !strings.Contains(t, `\`)) {
		err = checkLastLabel(labels)
	}
	if err != nil {
		return "", fmt.Errorf("name %s: %w", quote(s), err)
	}
	return t, nil
}

// fields splits RDATA text at white space that is not escaped.
func fields(s string) []string {
	if strings.Contains(s, `\`) {
		s = escapedSpaces.Replace(s)
	}
	return strings.Fields(s)
}

var escapedSpaces = strings.NewReplacer(`\\`, `\\`, `\ `, `\032`, "\\\t", `\009`)

// admits rejects an ambiguous single-label name in strict mode.
func (in nameBase) admits(s string) error {
	if !in.strict || dns.IsFqdn(s) || s == "@" {
		return nil
	}
	if labels, err := unescapeLabels(s); err != nil || len(labels) != 1 {
		return nil // the parser reports syntax errors
	}
	return fmt.Errorf("target %s has no dot: write %s for the name in the zone, or %s for the top-level domain",
		quote(s), quote(s+"."+in.at+"."), quote(s+"."))
}

// bareBase is a placeholder origin (RFC 6761 §6.4) that admitsNames uses to detect names without a
// trailing dot.
const bareBase = "bare.invalid"

// admitsNames applies admits to each name in RDATA parsed by the DNS library.
func (in nameBase) admitsNames(t RRType, text string) error {
	if !in.strict {
		return nil
	}
	rr, err := readRR(t, text, bareBase)
	if err != nil {
		return nil
	}
	var errs []error
	eachName(reflect.ValueOf(rr).Elem(), func(name string) string {
		if bare, found := strings.CutSuffix(name, "."+bareBase+"."); found {
			errs = append(errs, in.admits(bare))
		}
		return name
	})
	return errors.Join(errs...)
}

// WrittenContent converts normalised content to a form that ParseRecord accepts, adding a trailing
// dot to single-label names.
func WrittenContent(t RRType, content string) string {
	if _, err := parseContent(t, content, nameBase{at: bareBase, strict: true}); err == nil {
		return content
	}
	switch t {
	case TypeCNAME, TypeNS, TypePTR, TypeDNAME, TypeALIAS, TypeMX, TypeSRV:
		return content + "."
	}
	rr, err := readRR(t, content, "")
	if err != nil {
		return content
	}
	return strings.TrimPrefix(rr.String(), rr.Header().String())
}

// unescapeLabels splits a name into unescaped, lower-case labels, ignoring a trailing dot.
func unescapeLabels(s string) ([]string, error) {
	var labels []string
	var label []byte
	octets := 1 // root label
	end := func() error {
		if len(label) == 0 {
			return errors.New("a label is empty (two dots, or one at the start)")
		}
		if len(label) > maxLabel {
			return fmt.Errorf("a label has %d octets, but the limit is %d", len(label), maxLabel)
		}
		octets += 1 + len(label)
		labels = append(labels, string(label))
		label = label[:0]
		return nil
	}
	for i := 0; i < len(s); {
		if s[i] == '.' {
			if err := end(); err != nil {
				return nil, err
			}
			i++
			continue
		}
		c, n, why := unescape(s[i:])
		if why != "" {
			return nil, fmt.Errorf("at character %d: %s", i+1, why)
		}
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		label = append(label, c)
		i += n
	}
	if len(label) > 0 {
		if err := end(); err != nil {
			return nil, err
		}
	}
	if octets > 255 {
		return nil, fmt.Errorf("length is %d octets in wire format, but the limit is 255", octets)
	}
	return labels, nil
}

// printLabels joins labels without a trailing dot, escaping bytes that are not allowed in a [Name].
func printLabels(labels []string) string {
	var b strings.Builder
	for i, label := range labels {
		if i > 0 {
			b.WriteByte('.')
		}
		for j := range len(label) {
			c := label[j]
			switch {
			case 'a' <= c && c <= 'z', '0' <= c && c <= '9', c == '-', c == '_', c == '/':
				b.WriteByte(c)
			case c == '*' && i == 0 && len(label) == 1 && len(labels) > 1:
				b.WriteByte(c)
			case c > ' ' && c < 0x7f && c != '#': // \# would start generic RDATA (RFC 3597 §5)
				b.WriteByte('\\')
				b.WriteByte(c)
			default:
				fmt.Fprintf(&b, `\%03d`, c)
			}
		}
	}
	return b.String()
}
