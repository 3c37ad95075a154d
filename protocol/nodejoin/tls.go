package nodejoin

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"time"

	"github.com/guardyn-edge/guardyn/seal"
)

// ErrOtherServer reports a certificate that none of the pinned keys has issued.
var ErrOtherServer = errors.New("the server's certificate is not from a trusted signing key")

// ServerTLS returns a configuration with a new certificate that key has issued. The certificate's own
// key exists only in memory.
func ServerTLS(key seal.SigningKey) (*tls.Config, error) {
	seed, err := hex.DecodeString(key.SecretHex())
	if err != nil {
		return nil, err
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	issuer := &x509.Certificate{Subject: pkix.Name{CommonName: "Guardyn signing key " + string(key.ID())}}
	leaf := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "Guardyn control plane"},
		NotBefore:   time.Unix(0, 0),
		NotAfter:    time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // no expiry (RFC 5280 §4.1.2.5)
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, issuer, public, ed25519.NewKeyFromSeed(seed))
	if err != nil {
		return nil, err
	}
	certificate := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
	return &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{certificate}}, nil
}

// ClientTLS returns a configuration that accepts only a certificate that one of the keys has issued.
// The keys issue no certificates but those of ServerTLS, so the host name does not matter.
func ClientTLS(keys ...seal.PublicKey) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // VerifyConnection replaces the system's roots
		VerifyConnection: func(state tls.ConnectionState) error {
			for _, key := range keys {
				issuer := &x509.Certificate{PublicKeyAlgorithm: x509.Ed25519, PublicKey: ed25519.PublicKey(keyBytes(key))}
				if state.PeerCertificates[0].CheckSignatureFrom(issuer) == nil {
					return nil
				}
			}
			return ErrOtherServer
		},
	}
}

func keyBytes(key seal.PublicKey) []byte {
	raw, _ := hex.DecodeString(key.String()) // String returns hex digits
	return raw
}
