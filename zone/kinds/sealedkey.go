package kinds

import (
	"bytes"
	"crypto/sha256"
	"encoding/pem"
	"fmt"

	"github.com/guardyn-edge/guardyn/zone"
)

// fingerprint identifies a sealed key, or returns "" if there is none. It covers the encrypted
// payload, which nobody can change without the plaintext. The armour and the header are ignored.
func fingerprint(sealedKey string) string {
	file, _ := pem.Decode([]byte(sealedKey))
	if file == nil {
		return ""
	}
	payload := file.Bytes
	if _, mac, ok := bytes.Cut(payload, []byte("\n---")); ok {
		_, payload, _ = bytes.Cut(mac, []byte("\n"))
	}
	// The nonce and the first chunk suffice, and bytes that are appended cannot disguise them.
	return fmt.Sprintf("%x", sha256.Sum256(payload[:min(len(payload), 48)]))
}

// KeyFingerprints identifies the sealed keys of a zone, as Codec.KeyFingerprint does.
func KeyFingerprints(z *zone.Zone) (all []string) {
	add := func(sealedKey string) {
		if key := fingerprint(sealedKey); key != "" {
			all = append(all, key)
		}
	}
	for _, h := range z.TLSHosts {
		add(h.SealedKey)
	}
	for _, p := range z.Pools {
		add(p.TLS.SealedKey)
	}
	return all
}

// WithoutKeys returns z without the sealed keys of its TLS hosts and the secrets of its sites. It does not modify z.
func WithoutKeys(z *zone.Zone) *zone.Zone {
	out := *z
	out.TLSHosts = make(map[zone.Name]zone.TLSHost, len(z.TLSHosts))
	for name, h := range z.TLSHosts {
		out.TLSHosts[name] = TLSHost.ForViewer(h)
	}
	out.LoadBalancers = make(map[zone.Name]zone.LoadBalancer, len(z.LoadBalancers))
	for name, b := range z.LoadBalancers {
		out.LoadBalancers[name] = LoadBalancer.ForViewer(b)
	}
	return &out
}
