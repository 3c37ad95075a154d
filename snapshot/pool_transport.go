package snapshot

import (
	"crypto/sha256"
	"fmt"

	"github.com/guardyn-edge/guardyn/zone"
)

// originTLS checks the CA and the client certificate of a pool.
func (j *judge) originTLS(name string, p *zone.Pool) {
	if p.TLS == (zone.OriginTLS{}) {
		return
	}
	object := "pool " + name
	for _, o := range p.Origins {
		if o.Scheme != zone.SchemeHTTPS {
			j.warn(object, "origin_without_tls", "origin %s does not use the pool's TLS options; set its scheme to https", o.Name)
		}
	}
	if _, err := parseChain(p.TLS.CA); p.TLS.CA != "" && err != nil {
		j.problem(object, "tls_chain", "the CA does not parse: %v; upload its certificate in PEM", err)
	}
	if p.TLS.Certificate == "" {
		return
	}
	if p.TLS.SealedKey == "" {
		const cause = "the client certificate has no private key"
		missing := j.out.about(object, "tls_key_missing", "%s; upload both with gdn pool tls", cause)
		missing.Cause = cause
		j.out.problems = append(j.out.problems, missing)
	}
	chain, err := parseChain(p.TLS.Certificate)
	if err != nil {
		j.problem(object, "tls_chain", "the client certificate does not parse: %v; upload the chain in PEM, leaf first", err)
		return
	}
	j.certificateDates(object, chain[0], j.live != nil && j.live.Pools[name].TLS.Certificate == p.TLS.Certificate)
}

// originTLS describes the changes to a pool's TLS options.
func (l *changeList) originTLS(before, after *zone.Pool) {
	l.value("CA", describeChain(before.TLS.CA), describeChain(after.TLS.CA))
	l.value("client certificate", describeChain(before.TLS.Certificate), describeChain(after.TLS.Certificate))
	if before.TLS.Certificate == after.TLS.Certificate && before.TLS.SealedKey != after.TLS.SealedKey {
		l.add("another private key")
	}
}

// describeChain identifies PEM certificates by a short hash and the expiry of the first.
func describeChain(text string) string {
	if text == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x %s", sum[:8], until(&zone.TLSHost{Certificate: text}))
}
