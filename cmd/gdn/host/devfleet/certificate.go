package devfleet

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/durable"
)

// maxPEMFile limits the size of the certificate files that are read back.
const maxPEMFile = 256 << 10

// File names of the demo CA certificate, leaf certificate and leaf key.
const (
	devCAFile   = "ca.pem"
	devCertFile = "demo.pem"
	devKeyFile  = "demo.key"
)

// The demo certificate's lifetime and the remaining validity below which startup replaces it. The
// threshold exceeds the plan's expiry warning period, so a newly started fleet shows no warning.
const (
	devCertificateLife  = 30 * 24 * time.Hour
	devCertificateRenew = 15 * 24 * time.Hour
)

// Zones returns the zones used in the guides. The demo certificate covers each apex and its
// wildcard.
func Zones() []string {
	return []string{"amthalgroup.com", "example.com", "example.net", "example.org"}
}

// keepCertificate creates a demo CA and certificate unless dir already has usable ones. It discards
// the CA key, so trusting the CA trusts only this certificate. If writing is interrupted, the next
// start detects the mismatched files and replaces them.
func keepCertificate(dir *durable.Dir, now time.Time) error {
	good, err := certificateGood(dir, now)
	if err != nil || good {
		return err
	}
	authority := &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"gdn dev"}, CommonName: "Throw-away authority of gdn dev"},
		NotBefore: now.Add(-time.Hour), NotAfter: now.Add(devCertificateLife),
		BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	leaf := &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{"gdn dev"}},
		NotBefore: authority.NotBefore, NotAfter: authority.NotAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, zone := range Zones() {
		leaf.DNSNames = append(leaf.DNSNames, zone, "*."+zone)
	}
	authorityKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	leafKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	authorityDER, err := x509.CreateCertificate(rand.Reader, authority, authority, authorityKey.Public(), authorityKey)
	if err != nil {
		return fmt.Errorf("create CA certificate: %w", err)
	}
	if authority, err = x509.ParseCertificate(authorityDER); err != nil {
		return err
	}
	leafDER, err := x509.CreateCertificate(rand.Reader, leaf, authority, leafKey.Public(), authorityKey)
	if err != nil {
		return fmt.Errorf("create certificate: %w", err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(leafKey)
	if err != nil {
		return err
	}
	for _, f := range []struct {
		name, kind string
		der        []byte
	}{
		{devKeyFile, "PRIVATE KEY", keyDER}, {devCertFile, "CERTIFICATE", leafDER}, {devCAFile, "CERTIFICATE", authorityDER},
	} {
		if err := dir.Write(f.name, pem.EncodeToMemory(&pem.Block{Type: f.kind, Bytes: f.der})); err != nil {
			return err
		}
	}
	return nil
}

// certificateGood reports whether the CA, certificate and key match, cover Zones and are not due
// for renewal.
func certificateGood(dir *durable.Dir, now time.Time) (bool, error) {
	var texts [3][]byte
	for i, name := range []string{devCAFile, devCertFile, devKeyFile} {
		text, err := dir.Read(name, maxPEMFile)
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		texts[i] = text
	}
	roots := x509.NewCertPool()
	pair, err := tls.X509KeyPair(texts[1], texts[2])
	if err != nil || !roots.AppendCertsFromPEM(texts[0]) {
		return false, nil
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil || leaf.NotAfter.Sub(now) < devCertificateRenew {
		return false, nil
	}
	for _, zone := range Zones() {
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "www." + zone, CurrentTime: now}); err != nil {
			return false, nil
		}
	}
	return true, nil
}
