package certfile

import (
	"crypto/x509"
	"slices"
	"strings"
)

// Renews reports whether the leaves of two chains have the same names, and that of next expires later.
func Renews(old, next string) bool {
	if old == next {
		return false
	}
	was, _ := Certificates([]byte(old))
	now, _ := Certificates([]byte(next))
	if len(was) == 0 || len(now) == 0 {
		return false
	}
	return now[0].NotAfter.After(was[0].NotAfter) && slices.Equal(namesIn(was[0]), namesIn(now[0]))
}

func namesIn(leaf *x509.Certificate) (names []string) {
	for _, name := range leaf.DNSNames {
		names = append(names, strings.ToLower(name))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
