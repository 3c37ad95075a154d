package zone

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// isGeneric reports whether s uses the generic RDATA syntax of RFC 3597 §5.
func isGeneric(s string) bool {
	return strings.HasPrefix(s, `\#`) && (len(s) == 2 || s[2] == ' ' || s[2] == '\t')
}

// parseGeneric reads \# LENGTH HEX (RFC 3597 §5).
func parseGeneric(t RRType, content string) (string, error) {
	wire, err := genericOctets(content)
	if err != nil {
		return "", err
	}
	if !known(t) {
		return printGeneric(wire), nil
	}
	return printWire(t, wire)
}

func genericOctets(content string) ([]byte, error) {
	words := strings.Fields(content)[1:]
	if len(words) == 0 {
		return nil, errors.New(`generic record data is missing its length: write \# LENGTH HEX`)
	}
	n, err := parseNumber(words[0], "length", 0, MaxRDATA)
	if err != nil {
		return nil, err
	}
	wire, err := hex.DecodeString(strings.Join(words[1:], ""))
	if err != nil {
		return nil, errors.New("the octets are not pairs of hexadecimal digits")
	}
	if uint64(len(wire)) != n {
		return nil, fmt.Errorf("the declared length is %d octets, but the data has %d", n, len(wire))
	}
	return wire, nil
}

func printGeneric(wire []byte) string {
	if len(wire) == 0 {
		return `\# 0`
	}
	return fmt.Sprintf(`\# %d %x`, len(wire), wire)
}

// known reports whether the DNS library supports type t.
func known(t RRType) bool {
	_, ok := dns.TypeToRR[uint16(t)]
	return ok
}

// parseByLibrary uses the DNS library to parse types that have no dedicated parser in this package.
func parseByLibrary(t RRType, content string, in nameBase) (string, error) {
	if !known(t) {
		wire, err := packExtra(t, content, in)
		return printGeneric(wire), cmp.Or(err, checkRDATASize(len(wire)))
	}
	if uint16(t) == dns.TypeLOC {
		content = completeLOC(content)
	}
	if (t == TypeHTTPS || t == TypeSVCB) && slices.ContainsFunc(fields(content), automaticHint.MatchString) {
		return "", errors.New(`only PowerDNS fills in a hint of "auto"; list the addresses, or remove the hint`)
	}
	text, err := plainRDATA(content, in.at)
	if err != nil {
		return "", err
	}
	if err := in.admitsNames(t, text); err != nil {
		return "", err
	}
	rr, err := readRR(t, text, in.origin)
	if err != nil {
		return "", err
	}
	wire, err := packRDATA(rr)
	if err != nil {
		return "", err
	}
	if text, err = printWire(t, wire); errors.Is(err, errOctets) {
		return "", fmt.Errorf("the data is not valid %s RDATA; check its fields", t) // the input had no octets
	}
	return text, err
}

var automaticHint = regexp.MustCompile(`(?i)^ipv[46]hint="?auto"?$`)

// plainRDATA prepares RDATA text for the DNS library. It rejects control characters, comments and
// unclosed quotes, and replaces "@" with at. It treats unquoted non-ASCII words as names and
// converts them to A-labels.
func plainRDATA(s, at string) (string, error) {
	var b strings.Builder
	quoted, start := false, 0
	word := func(end int) error {
		if w := s[start:end]; w != "@" {
			if strings.IndexFunc(w, func(r rune) bool { return r >= 0x80 }) >= 0 && strings.IndexByte(w, '"') < 0 {
				n, err := foldName(w)
				if err != nil {
					return fmt.Errorf("name %s: %w", quote(w), err)
				}
				if strings.HasSuffix(w, ".") {
					n += "."
				}
				w = n
			}
			b.WriteString(w)
			return nil
		}
		if at == "" {
			return errors.New(`"@" is not allowed here; use the full name`)
		}
		b.WriteString(dns.Fqdn(at))
		return nil
	}
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c < ' ' && c != '\t' || c == 0x7f:
			return "", fmt.Errorf("at character %d: a control character must be escaped as \\%03d", i+1, c)
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == ';':
			return "", fmt.Errorf("at character %d: an unquoted semicolon begins a comment, which a record cannot hold", i+1)
		case c == ' ' || c == '\t':
			if err := word(i); err != nil {
				return "", err
			}
			b.WriteByte(' ')
			start = i + 1
		}
	}
	if quoted {
		return "", errors.New("a quote is not closed")
	}
	if err := word(len(s)); err != nil {
		return "", err
	}
	return b.String(), nil
}

// readRR parses RDATA text with the DNS library. Relative names are resolved against origin, which
// has no trailing dot.
func readRR(t RRType, text, origin string) (dns.RR, error) {
	p := dns.NewZoneParser(strings.NewReader(". 1 IN "+t.String()+" "+text+"\n"), origin+".", "")
	rr, ok := p.Next()
	if err := p.Err(); err != nil {
		return nil, plainError(err)
	}
	if !ok || rr.Header().Rrtype != uint16(t) {
		return nil, errors.New("cannot parse the record data")
	}
	return rr, nil
}

// plainError removes the prefix and line position from a DNS library error.
func plainError(err error) error {
	s := strings.TrimPrefix(printableMessage(err), "dns: ")
	if i := strings.LastIndex(s, " at line: "); i >= 0 {
		s = s[:i]
	}
	if token, ok := strings.CutPrefix(s, ": "); ok { // the library gives no reason for a bad SVCB value
		s = "invalid value: " + token
	}
	return errors.New(strings.TrimSuffix(s, `: "\n"`))
}

// packRDATA returns the wire form of rr's RDATA.
func packRDATA(rr dns.RR) ([]byte, error) {
	const header = 1 + 10 // the root as owner, then type, class, TTL and length (RFC 1035 §3.2.1)
	rr.Header().Name = "."
	n := dns.Len(rr)
	if err := checkRDATASize(n - header); err != nil {
		return nil, err
	}
	buf := make([]byte, n+64)
	end, err := dns.PackRR(rr, buf, 0, nil, false)
	_, badBase64 := errors.AsType[base64.CorruptInputError](err)
	_, badHex := errors.AsType[hex.InvalidByteError](err)
	switch {
	case errors.Is(err, dns.ErrBuf):
		return nil, errors.New("a field in the record data is too long")
	case badBase64:
		return nil, errors.New("the data is not valid base64; copy the whole value again")
	case badHex, errors.Is(err, hex.ErrLength):
		return nil, errors.New("the data is not pairs of hexadecimal digits; copy the whole value again")
	case err != nil:
		return nil, plainError(err)
	}
	return buf[header:end], nil
}

func checkRDATASize(n int) error {
	if n > MaxRDATA {
		return fmt.Errorf("the content is %d bytes in wire format, but the limit is %d", n, MaxRDATA)
	}
	return nil
}

// errOctets ends each error from invalidRDATA.
var errOctets = errors.New("correct the octets, or write the record in its usual form")

// invalidRDATA returns the error for octets that are not RDATA of the known type t. The DNS
// library's errors describe its own buffers and fields.
func invalidRDATA(t RRType, wire []byte) error {
	cause := "it is truncated or malformed"
	switch {
	case t == TypeA:
		cause = fmt.Sprintf("an address has 4 octets, not %d", len(wire))
	case t == TypeAAAA:
		cause = fmt.Sprintf("an address has 16 octets, not %d", len(wire))
	case len(namesOf(dns.TypeToRR[uint16(t)]())) > 0:
		cause += ", or has a compressed name"
	}
	return fmt.Errorf("the data is not valid %s RDATA: %s; %w", t, cause, errOctets)
}

func unpackRDATA(t RRType, wire []byte) (dns.RR, error) {
	h := dns.RR_Header{Name: ".", Rrtype: uint16(t), Class: dns.ClassINET, Ttl: 1, Rdlength: uint16(len(wire))}
	rr, _, err := dns.UnpackRRWithHeader(h, wire, 0)
	if err != nil {
		return nil, invalidRDATA(t, wire)
	}
	// The DNS library unpacks these fields raw but interprets escapes when packing them.
	switch rr := rr.(type) {
	case *dns.CAA:
		rr.Value = string(appendEscaped(nil, []byte(rr.Value)))
	case *dns.URI:
		rr.Target = string(appendEscaped(nil, []byte(rr.Target)))
	}
	return rr, nil
}

// unpackExactly is like unpackRDATA, but rejects compression pointers, trailing bytes and missing
// fields.
func unpackExactly(t RRType, wire []byte) (dns.RR, error) {
	rr, err := unpackRDATA(t, wire)
	if err != nil {
		return nil, err
	}
	if again, err := packRDATA(rr); err != nil || !bytes.Equal(again, wire) {
		return nil, invalidRDATA(t, wire)
	}
	return rr, nil
}

// printWire returns the normalised text of wire-format RDATA of a known type. It uses the RFC 3597
// form if the DNS library's text does not round-trip.
func printWire(t RRType, wire []byte) (string, error) {
	rr, err := unpackExactly(t, wire)
	if err != nil {
		return "", err
	}
	if err := foldNames(rr); err != nil {
		return "", err
	}
	if s, ok := printOwn(rr); ok {
		text, err := parseRDATA(t, s, nameBase{})
		// The DNS library leaves a field empty if the data ends before it.
		if err != nil && (len(wire) == 0 || slices.Contains(namesOf(rr), "")) {
			return "", invalidRDATA(t, wire)
		}
		return text, err
	}
	folded, err := packRDATA(rr)
	if err != nil {
		return "", err
	}
	text := withoutFinalDots(strings.TrimPrefix(rr.String(), rr.Header().String()))
	if back, err := readRR(t, text, ""); err == nil && text != "" {
		if w, err := packRDATA(back); err == nil && bytes.Equal(w, folded) {
			return text, nil
		}
	}
	return printGeneric(folded), nil
}

// printOwn formats the types for which parseRDATA has a dedicated parser.
func printOwn(rr dns.RR) (string, bool) {
	switch rr := rr.(type) {
	case *dns.A:
		return rr.A.String(), true
	case *dns.AAAA:
		return rr.String()[len(rr.Hdr.String()):], true
	case *dns.CNAME:
		return rr.Target, true
	case *dns.NS:
		return rr.Ns, true
	case *dns.PTR:
		return rr.Ptr, true
	case *dns.DNAME:
		return rr.Target, true
	case *dns.MX:
		return fmt.Sprintf("%d %s", rr.Preference, rr.Mx), true
	case *dns.SRV:
		return fmt.Sprintf("%d %d %d %s", rr.Priority, rr.Weight, rr.Port, rr.Target), true
	case *dns.TXT:
		return `"` + strings.Join(rr.Txt, `""`) + `"`, true
	case *dns.SPF:
		return `"` + strings.Join(rr.Txt, `""`) + `"`, true
	case *dns.AVC:
		return `"` + strings.Join(rr.Txt, `""`) + `"`, true
	case *dns.CAA:
		return fmt.Sprintf(`%d %s "%s"`, rr.Flag, rr.Tag, rr.Value), true
	}
	return "", false
}

// foldNames puts every domain name in rr's RDATA into normal form.
func foldNames(rr dns.RR) error {
	var errs []error
	eachName(reflect.ValueOf(rr).Elem(), func(name string) string {
		folded, err := foldWireName(name)
		errs = append(errs, err)
		return folded
	})
	return errors.Join(errs...)
}

// namesOf returns the domain names in rr's RDATA.
func namesOf(rr dns.RR) (names []string) {
	eachName(reflect.ValueOf(rr).Elem(), func(name string) string {
		names = append(names, name)
		return name
	})
	return names
}

// eachName replaces each domain name in a record's RDATA with the result of f.
func eachName(v reflect.Value, f func(string) string) {
	for i := range v.NumField() {
		value, field := v.Field(i), v.Type().Field(i)
		if field.Anonymous && value.Kind() == reflect.Struct { // HTTPS embeds SVCB
			eachName(value, f)
			continue
		}
		switch field.Tag.Get("dns") {
		case "domain-name", "cdomain-name", "ipsechost", "amtrelayhost":
		default:
			continue
		}
		if value.Kind() == reflect.String {
			value.SetString(f(value.String()))
			continue
		}
		for j := range value.Len() {
			value.Index(j).SetString(f(value.Index(j).String()))
		}
	}
}

// foldWireName normalises a name in the DNS library's format. The root and "" are unchanged.
func foldWireName(s string) (string, error) {
	if s == "." || s == "" {
		return s, nil
	}
	labels, err := unescapeLabels(s)
	if err != nil {
		return "", fmt.Errorf("name %s: %w", quote(s), err)
	}
	return printLabels(labels) + ".", nil
}

// withoutFinalDots removes the trailing dot from every unquoted word except ".".
func withoutFinalDots(s string) string {
	var b strings.Builder
	quoted, start := false, 0
	for i := 0; i <= len(s); i++ {
		switch {
		case i == len(s) || !quoted && s[i] == ' ':
			word := s[start:i]
			if n := len(word) - 1; n > 0 && word[n] == '.' && word[n-1] != '\\' {
				word = word[:n]
			}
			b.WriteString(word)
			if i < len(s) {
				b.WriteByte(' ')
			}
			start = i + 1
		case s[i] == '\\':
			i++
		case s[i] == '"':
			quoted = !quoted
		}
	}
	return b.String()
}
