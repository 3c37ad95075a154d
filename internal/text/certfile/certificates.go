// Package certfile reads certificates and private keys as certificate authorities deliver them: PEM
// in any text encoding or DER, in any order, in one file or two. Errors never include key material.
package certfile

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"regexp"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// MaxBytes limits the size of a file. It allows a system's CA bundle with its comments.
const MaxBytes = 4 << 20

// RenewalNotice is how long before its expiry an uploaded certificate causes a warning. It does not
// depend on the lifetime, because a person has to replace the certificate.
const RenewalNotice = 14 * 24 * time.Hour

var (
	errPKCS12  = errors.New("this is a PKCS#12 (.pfx or .p12) file; convert it with: openssl pkcs12 -in FILE -nodes -out both.pem")
	errPKCS7   = errors.New("this is a PKCS#7 (.p7b) file; convert it with: openssl pkcs7 -print_certs -in FILE -out chain.pem (add -inform DER if it is binary)")
	errDamaged = errors.New("a PEM block is damaged or truncated; copy the file again, with its BEGIN and END lines")

	indentation = regexp.MustCompile(`(?m)^[ \t]+`)
	// joined matches where cat joined two files, the first of which had no final newline.
	joined = regexp.MustCompile(`----------BEGIN`)
)

// blocks returns the PEM blocks in data. With errDamaged, it also returns the intact ones.
func blocks(data []byte) (all []*pem.Block, err error) {
	text := newline.ToLF(textfile.Decode(data))
	if bytes.Contains(text, []byte(textfile.Mark+"-----BEGIN")) { // package pem would skip that block
		return nil, textfile.ErrMark
	}
	text = joined.ReplaceAll(indentation.ReplaceAll(text, nil), []byte("-----\n-----BEGIN"))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block)
	}
	if bytes.Count(text, []byte("-----BEGIN ")) > len(all) {
		err = errDamaged
	}
	return all, err
}

// container returns an error if data is a binary format that must be converted first. It inspects
// only the start, because some tools write BER, which encoding/asn1 rejects.
func container(data []byte) error {
	if len(data) < 32 || data[0] != 0x30 || data[1] < 0x80 || data[1] > 0x84 {
		return nil
	}
	switch first := data[2+data[1]&0x7f:]; {
	case bytes.HasPrefix(first, []byte{asn1.TagInteger, 1, 3}): // the version of a PFX, RFC 7292 §4
		return errPKCS12
	case first[0] == asn1.TagOID:
		return errPKCS7
	}
	return nil
}

// Certificates returns the distinct certificates in data, in file order. At least one is valid. One
// that does not parse has only its Raw field, because a peer may still accept it as an intermediate.
func Certificates(data []byte) ([]*x509.Certificate, error) {
	if certs, err := x509.ParseCertificates(data); err == nil && len(certs) > 0 {
		return certs, nil
	}
	if err := container(data); err != nil {
		return nil, err
	}
	var certs []*x509.Certificate
	all, cause := blocks(data)
	valid := false
	for _, block := range all {
		switch block.Type {
		case "CERTIFICATE":
			cert, err := x509.ParseCertificate(block.Bytes)
			if valid = valid || err == nil; err != nil {
				cert = &x509.Certificate{Raw: block.Bytes}
				cause = errors.New("the certificate is not valid X.509 (" + err.Error() + "); download or issue it again")
			}
			if !slices.ContainsFunc(certs, cert.Equal) {
				certs = append(certs, cert)
			}
		case "PKCS7":
			cause = errPKCS7
		case "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST":
			cause = errors.New("this is a certificate signing request; use the certificate that the CA issued for it")
		}
	}
	if valid {
		return certs, nil
	}
	if cause != nil {
		return nil, cause
	}
	if _, err := privateKey(data); err == nil {
		return nil, errors.New("the certificate file contains a private key but no certificate; check that the files are not swapped")
	}
	return nil, errors.New("the file holds no certificate; use a PEM file with a BEGIN CERTIFICATE line, or DER")
}

// Pool returns the certificates in data as trusted roots.
func Pool(data []byte) (*x509.CertPool, error) {
	certs, err := Certificates(data)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(Encode(certs))
	return pool, nil
}

// Encode returns certs as PEM.
func Encode(certs []*x509.Certificate) (text []byte) {
	for _, cert := range certs {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	return text
}

// Order returns certs[leaf], then each issuer in turn, then the rest in their original order.
func Order(certs []*x509.Certificate, leaf int) (chain []*x509.Certificate) {
	rest := slices.Clone(certs)
	for next := leaf; next >= 0; {
		last := rest[next]
		chain, rest = append(chain, last), slices.Delete(rest, next, next+1)
		next = slices.IndexFunc(rest, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) })
	}
	return append(chain, rest...)
}
