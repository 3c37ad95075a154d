// Package testcert generates certificates and sealed private keys for tests. Its functions panic on
// invalid arguments.
package testcert

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"
)

// A Pair is a certificate and its private key.
type Pair struct {
	Leaf            *x509.Certificate
	Key             crypto.Signer
	CertPEM, KeyPEM []byte
}

// SelfSigned returns a server certificate for hosts, which are names or IP addresses.
func SelfSigned(hosts ...string) *Pair { return New(Server(hosts...), nil) }

// Server returns the template of a certificate for hosts that is valid for the next 90 days.
func Server(hosts ...string) *x509.Certificate {
	template := valid(hosts[0])
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return template
}

// Authority returns the template of a CA certificate that is valid for the next 90 days.
func Authority(name string) *x509.Certificate {
	template := valid(name)
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
	return template
}

func valid(name string) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(90 * 24 * time.Hour),
	}
}

// New issues a certificate for a new P-256 key. It is self-signed if issuer is nil.
func New(template *x509.Certificate, issuer *Pair) *Pair {
	return WithKey(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), template, issuer)
}

// WithKey is New for an existing key.
func WithKey(key crypto.Signer, template *x509.Certificate, issuer *Pair) *Pair {
	if issuer == nil {
		issuer = &Pair{Leaf: template, Key: key}
	}
	der := must(x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.Key))
	return &Pair{
		Leaf: must(x509.ParseCertificate(der)), Key: key,
		CertPEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		KeyPEM:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}),
	}
}

// Pool returns a pool that trusts only p.
func (p *Pair) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(p.Leaf)
	return pool
}

// Write writes NAME.pem and NAME.key in dir and returns their paths. Both are world-readable,
// because some test servers run as another user.
func (p *Pair) Write(dir, name string) (certFile, keyFile string) {
	certFile, keyFile = filepath.Join(dir, name+".pem"), filepath.Join(dir, name+".key")
	must(0, errors.Join(os.WriteFile(certFile, p.CertPEM, 0o644), os.WriteFile(keyFile, p.KeyPEM, 0o644)))
	return certFile, keyFile
}

// SealedKey returns the private key in the form of zone.TLSHost.SealedKey.
func (p *Pair) SealedKey(to age.Recipient) string {
	var sealed strings.Builder
	armoured := armor.NewWriter(&sealed)
	w := must(age.Encrypt(armoured, to))
	must(w.Write(p.KeyPEM))
	must(0, errors.Join(w.Close(), armoured.Close()))
	return sealed.String()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
