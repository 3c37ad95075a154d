package issuer

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"

	"filippo.io/age"
	"filippo.io/age/armor"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxChain limits a PEM chain, in bytes, so that its record fits in seal.MaxManagedRecord.
const maxChain = 32 << 10

// newKey generates a private key, and returns only its signing request and its encrypted form.
func newKey(host string, to age.Recipient) (csr []byte, sealed string, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, "", err
	}
	if csr, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{host}}, key); err != nil {
		return nil, "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, "", err
	}
	defer clear(der)
	var out strings.Builder
	armoured := armor.NewWriter(&out)
	w, err := age.Encrypt(armoured, to)
	if err != nil {
		return nil, "", err
	}
	err = errors.Join(pem.Encode(w, &pem.Block{Type: "PRIVATE KEY", Bytes: der}), w.Close(), armoured.Close())
	return csr, out.String(), err
}

// checkChain returns the normalised chain and its leaf, if the leaf is what h ordered.
func checkChain(text []byte, h *certstate.Host, now time.Time) (string, *x509.Certificate, error) {
	if len(text) > maxChain {
		return "", nil, fmt.Errorf("the chain has %d bytes, but the limit is %d", len(text), maxChain)
	}
	pair, err := zone.TLSHost{Certificate: string(text), SealedKey: h.Order.SealedKey}.Normalize()
	if err != nil {
		return "", nil, err
	}
	block, _ := pem.Decode([]byte(pair.Certificate))
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return "", nil, err
	}
	request, err := x509.ParseCertificateRequest(h.Order.CSR)
	switch {
	case err != nil:
		return "", nil, err
	case !bytes.Equal(leaf.RawSubjectPublicKeyInfo, request.RawSubjectPublicKeyInfo):
		return "", nil, errors.New("it has another public key")
	case !now.Before(leaf.NotAfter):
		return "", nil, errors.New("it has expired")
	}
	return pair.Certificate, leaf, leaf.VerifyHostname(h.Name)
}
