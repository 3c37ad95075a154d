package kinds

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/textproto"
	"slices"

	"github.com/guardyn-edge/guardyn/internal/syntax/credential"
	"github.com/guardyn-edge/guardyn/zone"
)

// HiddenValue is what viewers get for a credential in a site's request header. Writing it keeps the
// saved value.
const HiddenValue = "(hidden)"

// HoldsCredential reports whether a site's request header is treated as a secret.
func HoldsCredential(name, value string) bool {
	return value != "" && credential.Header(textproto.CanonicalMIMEHeaderKey(name))
}

// requestHeader identifies a request header of a site, or of one of its prefixes.
type requestHeader struct{ prefix, name string }

// valueIn returns "" if b does not set the header.
func (h requestHeader) valueIn(b *zone.LoadBalancer) string {
	headers := b.Headers
	if h.prefix != "" {
		headers = b.Paths[h.prefix].Headers
	}
	if headers == nil {
		return ""
	}
	return headers.Request[h.name]
}

// mapCredentials returns b with each credential replaced by the result of f. It does not modify b.
func mapCredentials(b zone.LoadBalancer, f func(h requestHeader, value string) string) zone.LoadBalancer {
	mapHeaders := func(prefix string, in *zone.Headers) *zone.Headers {
		if in == nil {
			return nil
		}
		out := *in
		out.Request = maps.Clone(in.Request)
		for _, name := range slices.Sorted(maps.Keys(in.Request)) {
			if value := in.Request[name]; HoldsCredential(name, value) {
				out.Request[name] = f(requestHeader{prefix, name}, value)
			}
		}
		return &out
	}
	b.Headers, b.Paths = mapHeaders("", b.Headers), maps.Clone(b.Paths)
	for _, prefix := range slices.Sorted(maps.Keys(b.Paths)) {
		o := b.Paths[prefix]
		o.Headers = mapHeaders(prefix, o.Headers)
		b.Paths[prefix] = o
	}
	return b
}

func withoutCredentials(b zone.LoadBalancer) zone.LoadBalancer {
	return mapCredentials(b, func(requestHeader, string) string { return HiddenValue })
}

// InheritCredentials returns b, which is normalised, with the values from stored in place of HiddenValue.
func InheritCredentials(b, stored zone.LoadBalancer) zone.LoadBalancer {
	return mapCredentials(b, func(h requestHeader, value string) string {
		if saved := h.valueIn(&stored); value == HiddenValue && saved != "" {
			return saved
		}
		return value
	})
}

func checkCredentials(stored, next zone.LoadBalancer) error {
	var bad []error
	mapCredentials(InheritCredentials(next, stored), func(h requestHeader, value string) string {
		if value == HiddenValue {
			bad = append(bad, fmt.Errorf("request header %s has no saved value; write the value in place of %s", h.name, HiddenValue))
		}
		return value
	})
	return errors.Join(bad...)
}

// KeepCredentials returns the JSON of a load balancer with the stored value of each credential that both
// have, so that comparing the two says nothing about those values.
func KeepCredentials(body, stored []byte) ([]byte, error) {
	keep := func(b, stored zone.LoadBalancer) zone.LoadBalancer {
		return mapCredentials(b, func(h requestHeader, value string) string { return cmp.Or(h.valueIn(&stored), value) })
	}
	return codec[zone.LoadBalancer]{of: LoadBalancer}.merge(keep, body, stored)
}
