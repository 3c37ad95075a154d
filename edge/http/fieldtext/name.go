// Package fieldtext checks and converts the names and values of headers, for every protocol. A request
// has dozens of them, so it looks up common names instead of scanning them, and scans values by words.
package fieldtext

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
)

// commonNames are converted without allocating. The table is fixed, so clients cannot grow it.
const commonNames = `accept accept-encoding accept-language accept-ranges access-control-allow-credentials
	access-control-allow-headers access-control-allow-methods access-control-allow-origin
	access-control-expose-headers age alt-svc authorization cache-control cache-status connection
	content-disposition content-encoding content-language content-length content-range
	content-security-policy content-type cookie date dnt etag expires grpc-accept-encoding grpc-encoding
	grpc-message grpc-status grpc-timeout host if-match if-modified-since if-none-match if-range
	last-modified link location origin permissions-policy pragma priority range referer referrer-policy
	retry-after sec-ch-ua sec-ch-ua-mobile sec-ch-ua-platform sec-fetch-dest sec-fetch-mode sec-fetch-site
	sec-fetch-user server set-cookie strict-transport-security te traceparent upgrade-insecure-requests
	user-agent vary via x-content-type-options x-forwarded-for x-forwarded-proto x-frame-options
	x-guardyn-request-id x-guardyn-version x-request-id x-requested-with`

// commonName is what is known about one of commonNames.
type commonName struct {
	canonical, lower string
	ordinary         bool
}

// common is a hash table. A map would hash every byte of a name, which costs as much as checking it.
var common = func() (table [256][]commonName) {
	for lower := range strings.FieldsSeq(commonNames) {
		canonical := http.CanonicalHeaderKey(lower)
		special := fieldname.HopByHop(canonical) || fieldname.Reserved(canonical) || fieldname.AddressClaim(canonical)
		table[hash(lower)] = append(table[hash(lower)], commonName{canonical, lower, !special})
	}
	return table
}()

// hash is the same for every spelling of a name, which must not be empty.
func hash(name string) byte {
	const lowerCase = 0x20
	first, last := name[0]|lowerCase, name[len(name)-1]|lowerCase
	return byte(len(name))*29 + first*7 + last
}

// find returns the common name that is spelled so in its canonical form or in lower case, or nil.
func find(name string) *commonName {
	if name == "" {
		return nil
	}
	bucket := common[hash(name)]
	for i := range bucket {
		spelling := bucket[i].canonical
		if name[0] != spelling[0] {
			spelling = bucket[i].lower
		}
		if name == spelling {
			return &bucket[i]
		}
	}
	return nil
}

// ValidName reports whether name is a token (RFC 9110 §5.1).
func ValidName(name string) bool { return find(name) != nil || httpguts.ValidHeaderFieldName(name) }

// Canonical returns the form of a name that [http.Header] uses, and whether it is valid.
func Canonical(name string) (canonical string, valid bool) {
	if known := find(name); known != nil {
		return known.canonical, true
	}
	return http.CanonicalHeaderKey(name), httpguts.ValidHeaderFieldName(name)
}

// Lower returns the form of a name that HTTP/2 uses, and whether it is valid.
func Lower(name string) (lower string, valid bool) {
	if known := find(name); known != nil {
		return known.lower, true
	}
	return strings.ToLower(name), httpguts.ValidHeaderFieldName(name)
}

// FromLower is like Canonical, but a name is valid only in lower case.
func FromLower(name string) (canonical string, valid bool) {
	if known := find(name); known != nil {
		return known.canonical, name == known.lower
	}
	return http.CanonicalHeaderKey(name), httpguts.ValidHeaderFieldName(name) && name == strings.ToLower(name)
}

// SameName reports whether two valid names differ at most in case.
func SameName(a, b string) bool {
	if len(a) != len(b) || a == "" || hash(a) != hash(b) {
		return a == b
	}
	if known := find(b); known != nil && a == known.lower {
		return true
	}
	return strings.EqualFold(a, b)
}

// Ordinary reports whether name is a common one that is not hop-by-hop, reserved or a claim of the
// client's address. Package fieldname decides about the others.
func Ordinary(name string) bool {
	known := find(name)
	return known != nil && known.ordinary
}
