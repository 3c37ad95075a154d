package zoneimport

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// This file converts the records of received DNS messages to the forms of package zone.

// special matches an escape, or a character that the DNS library prints literally although a zone
// file should escape it.
var special = regexp.MustCompile(`\\.|[^\w.*/+=-]`)

// EscapeName returns a received name as a zone file has it.
func EscapeName(name string) string {
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") == "" { // far cheaper than the pattern
		return name
	}
	return special.ReplaceAllStringFunc(name, func(s string) string {
		if s[0] == '\\' {
			return s
		}
		return fmt.Sprintf(`\%03d`, s[0])
	})
}

// Owner returns the normalised owner name of a received record, or the zero Name if it is invalid.
func Owner(rr dns.RR) zone.Name {
	name, _ := zone.ParseOwner(EscapeName(rr.Header().Name))
	return name
}

// Generic returns the data of a received record in the lossless form of RFC 3597 §5.
func Generic(rr dns.RR) (string, error) {
	rr = dns.Copy(rr)
	// The DNS library unpacks these fields raw but interprets escapes when packing them.
	switch rr := rr.(type) {
	case *dns.CAA:
		rr.Value = strings.ReplaceAll(rr.Value, `\`, `\\`)
	case *dns.URI:
		rr.Target = strings.ReplaceAll(rr.Target, `\`, `\\`)
	}
	wire := make([]byte, dns.Len(rr)+1)
	end, err := dns.PackRR(rr, wire, 0, nil, false)
	if err != nil {
		return "", fmt.Errorf("the record %s %s is malformed: %w", rr.Header().Name, zone.RRType(rr.Header().Rrtype), err)
	}
	size := int(rr.Header().Rdlength)
	return strings.TrimSpace(fmt.Sprintf(`\# %d %x`, size, wire[end-size:end])), nil
}
