package certfile

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strings"
)

// Renews reports whether the leaves of two chains have the same names, and that of next expires later.
func Renews(old, next string) bool {
	was, now, ok := leavesFor(old, next)
	return ok && now.NotAfter.After(was.NotAfter)
}

// Supersedes reports whether the leaves of two chains have the same names, and that of next was issued
// later. Some CAs round the time of issue to a day, so the later expiry decides a tie.
func Supersedes(old, next string) bool {
	was, now, ok := leavesFor(old, next)
	return ok && cmp.Or(now.NotBefore.Compare(was.NotBefore), now.NotAfter.Compare(was.NotAfter)) > 0
}

// leavesFor returns the leaves of two chains, if they differ and have the same names.
func leavesFor(old, next string) (_, _ *x509.Certificate, ok bool) {
	if old == next {
		return nil, nil, false
	}
	was, _ := Certificates([]byte(old))
	now, _ := Certificates([]byte(next))
	if len(was) == 0 || len(now) == 0 {
		return nil, nil, false
	}
	return was[0], now[0], slices.Equal(namesIn(was[0]), namesIn(now[0]))
}

func namesIn(leaf *x509.Certificate) (names []string) {
	for _, name := range leaf.DNSNames {
		names = append(names, strings.ToLower(name))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
