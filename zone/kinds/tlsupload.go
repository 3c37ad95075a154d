package kinds

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
	"github.com/guardyn-edge/guardyn/zone"
)

// emptyAgeFile stands in for an omitted key while the other fields are normalised.
const emptyAgeFile = "-----BEGIN AGE ENCRYPTED FILE-----\nYWdlLWVuY3J5cHRpb24ub3JnL3YxCg==\n-----END AGE ENCRYPTED FILE-----\n"

// normalizeTLSHost accepts a certificate without a key, as a viewer exports it. Such a host can
// only replace one whose key it inherits.
func normalizeTLSHost(name string, h zone.TLSHost) (zone.TLSHost, error) {
	text := textfile.Decode([]byte(h.Certificate))
	h.Certificate = string(newline.ToLF(text))
	omitted := h.Certificate != "" && h.SealedKey == ""
	if omitted {
		h.SealedKey = emptyAgeFile
	}
	h, err := h.Normalize()
	if omitted {
		h.SealedKey = ""
	}
	if host, nameErr := zone.ParseName(name); err == nil && nameErr == nil {
		h.Certificate, err = leafFirst(h.Certificate, name), h.CheckName(host)
	}
	return h, err
}

// leafFirst reorders a chain whose certificate for host is not the first. Any other chain keeps its
// bytes, so that saving a working configuration again changes nothing.
func leafFirst(chain, host string) string {
	certs, _ := certfile.Certificates([]byte(chain)) // the build reports an invalid chain
	if leaf := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return c.VerifyHostname(host) == nil }); leaf > 0 {
		return string(certfile.Encode(certfile.Order(certs, leaf)))
	}
	return chain
}

// inheritUpload preserves the uploaded certificate of a host that becomes managed, so that the host
// keeps working until its certificate is issued. It also preserves a key that h omits.
func inheritUpload(h, stored zone.TLSHost) zone.TLSHost {
	if h.Managed && h.Certificate == "" {
		h.Certificate, h.SealedKey = stored.Certificate, stored.SealedKey
	}
	if h.Certificate != "" && h.SealedKey == "" {
		h.SealedKey = stored.SealedKey
	}
	return h
}

func describeTLSHost(h zone.TLSHost) string {
	if h.Managed {
		return "a managed certificate"
	}
	return fmt.Sprintf("%d bytes of certificates", len(h.Certificate))
}

// inheritClientKey preserves the saved key of a client certificate, which reads and exports omit.
func inheritClientKey(p, stored zone.Pool) zone.Pool {
	if p.TLS.Certificate != "" && p.TLS.SealedKey == "" {
		p.TLS.SealedKey = stored.TLS.SealedKey
	}
	return p
}

func checkClientKey(stored, next zone.Pool) error {
	return checkKeyPair(stored.TLS.KeyPair(), inheritClientKey(next, stored).TLS.KeyPair(), "gdn pool tls")
}

func checkTLSUpload(stored, next zone.TLSHost) error {
	if next = inheritUpload(next, stored); next.Certificate != "" && next.SealedKey == "" {
		return errors.New("sealed_key is missing, and the host has no saved key; upload the certificate and its private key with gdn tls add")
	}
	return checkKeyPair(stored, next, "gdn tls add")
}

// checkKeyPair rejects a private key that no node could load, as far as that is visible without
// decrypting it. Both pairs are normalised; stored is the zero value for a new one.
func checkKeyPair(stored, next zone.TLSHost, command string) error {
	if next.SealedKey == "" {
		return nil
	}
	if stored.SealedKey == next.SealedKey {
		before, after := publicKey(stored), publicKey(next)
		if before != nil && after != nil && !bytes.Equal(before, after) {
			return errors.New("the certificate has a new public key, but sealed_key is unchanged; " +
				"upload the certificate and its private key with " + command)
		}
		return nil
	}
	file, _ := pem.Decode([]byte(next.SealedKey))
	header, _, _ := bytes.Cut(file.Bytes, []byte("\n--- "))
	if bytes.Contains(header, []byte("\n-> ")) && !bytes.Contains(header, []byte("\n-> X25519 ")) {
		return errors.New("sealed_key is not encrypted for an X25519 recipient, and nodes cannot use " +
			"passphrases, SSH keys or plugins; upload the key with " + command)
	}
	return nil
}

// publicKey returns the public key of the leaf certificate, or nil if it does not parse.
func publicKey(h zone.TLSHost) []byte {
	if leaf := parseLeaf(h); leaf != nil {
		return leaf.RawSubjectPublicKeyInfo
	}
	return nil
}

// UploadedUntil returns when the uploaded certificate of h expires, or zero if it has none.
func UploadedUntil(h zone.TLSHost) time.Time {
	if leaf := parseLeaf(h); leaf != nil {
		return leaf.NotAfter
	}
	return time.Time{}
}

// parseLeaf returns the leaf certificate, or nil if it does not parse.
func parseLeaf(h zone.TLSHost) *x509.Certificate {
	block, _ := pem.Decode([]byte(h.Certificate))
	if block == nil {
		return nil
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return nil
	}
	return leaf
}
