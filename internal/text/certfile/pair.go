package certfile

import (
	"cmp"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

var errEncrypted = errors.New("the private key has a passphrase; remove it with: openssl pkey -in FILE -out key.pem")

// A Pair is a certificate chain, leaf first, and the leaf's private key.
type Pair struct {
	Chain []*x509.Certificate
	Key   crypto.Signer
	// Damage reports a PEM block in the certificate file that had to be skipped.
	Damage error
}

// TLS returns p for use in a tls.Config.
func (p *Pair) TLS() tls.Certificate {
	c := tls.Certificate{PrivateKey: p.Key, Leaf: p.Chain[0]}
	for _, cert := range p.Chain {
		c.Certificate = append(c.Certificate, cert.Raw)
	}
	return c
}

// LoadPair reads a chain and its key from files of at most limit bytes, which may be the same file.
// The leaf is the first certificate that matches the key.
func LoadPair(certPath, keyPath string, limit int64) (*Pair, error) {
	data, err := textfile.ReadRawFile(certPath, limit)
	if err != nil {
		return nil, err
	}
	certs, err := Certificates(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", certPath, err)
	}
	_, damage := blocks(data)
	if keyPath != certPath { // a pipe can be read only once
		if data, err = textfile.ReadRawFile(keyPath, limit); err != nil {
			return nil, err
		}
	}
	key, err := privateKey(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyPath, err)
	}
	public := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	leaf := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return public.Equal(c.PublicKey) })
	switch {
	case leaf >= 0:
		return &Pair{Order(certs, leaf), key, damage}, nil
	case damage != nil:
		return nil, fmt.Errorf("%s: %w", certPath, damage)
	}
	return nil, fmt.Errorf("the private key in %s does not match any certificate in %s; use the key that the "+
		"certificate was requested with, and include the leaf certificate in the chain", keyPath, certPath)
}

// privateKey returns the first private key in data.
func privateKey(data []byte) (crypto.Signer, error) {
	if key := parseKey(data); key != nil {
		return key, nil
	}
	var encrypted struct { // RFC 5958 §3
		Algorithm pkix.AlgorithmIdentifier
		Data      []byte
	}
	if _, err := asn1.Unmarshal(data, &encrypted); err == nil {
		return nil, errEncrypted
	}
	all, err := blocks(data)
	for _, block := range all {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY", block.Headers["DEK-Info"] != "":
			return nil, errEncrypted
		case block.Type == "OPENSSH PRIVATE KEY":
			return nil, errors.New("this is an SSH key; use the key that the certificate was requested with")
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			if key := parseKey(block.Bytes); key != nil {
				return key, nil
			}
			return nil, errors.New("the private key is damaged or of an unsupported type; use RSA, Ed25519, or ECDSA on a named NIST curve")
		}
	}
	return nil, cmp.Or(container(data), err, errors.New("no private key in PEM format or DER; give the key's file, which has a BEGIN PRIVATE KEY line"))
}

// parseKey returns nil unless der is a signing key in PKCS#1, SEC 1 or PKCS#8 form.
func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if signer, ok := key.(crypto.Signer); ok && err == nil {
		return signer
	}
	return nil
}
