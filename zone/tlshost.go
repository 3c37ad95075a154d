package zone

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// Limits and format markers for TLS hosts.
const (
	maxChain     = 10
	maxPEM       = 256 << 10
	armouredAge  = "AGE ENCRYPTED FILE"
	ageFirstLine = "age-encryption.org/v1\n"
)

// TLSHost is a certificate for a host name or wildcard (*.example.com). The private key is
// encrypted for the nodes before it reaches the control plane.
type TLSHost struct {
	// Certificate is the chain in normalised PEM (RFC 7468), leaf first.
	Certificate string `json:"certificate"`
	// SealedKey is the encrypted private key, as an ASCII-armoured age file
	// (age-encryption.org/v1).
	SealedKey string `json:"sealed_key"`
}

// Normalize returns t without PEM headers or text between blocks, or an error listing every
// problem. Errors never include key material. The snapshot build checks that the certificates
// parse.
func (t TLSHost) Normalize() (TLSHost, error) {
	var bad problems
	chain, err := normalChain(t.Certificate)
	bad.in("certificate", err)
	key, err := normalSealedKey(t.SealedKey)
	bad.in("sealed_key", err)
	if err := bad.err(); err != nil {
		return TLSHost{}, err
	}
	return TLSHost{Certificate: chain, SealedKey: key}, nil
}

func normalChain(s string) (string, error) {
	if len(s) > maxPEM {
		return "", fmt.Errorf("length is %d bytes, but the limit is %d", len(s), maxPEM)
	}
	var out bytes.Buffer
	var bad problems
	n := 0
	for rest := []byte(s); ; {
		var b *pem.Block
		if b, rest = pem.Decode(rest); b == nil {
			if bytes.Contains(rest, []byte("-----BEGIN ")) {
				bad.addf("after certificate %d: invalid PEM block", n)
			}
			break
		}
		switch {
		case strings.Contains(b.Type, "PRIVATE KEY"):
			return "", errors.New("contains an unencrypted private key; treat that key as exposed, and send certificates only")
		case b.Type != "CERTIFICATE":
			bad.addf("a PEM block %s is not a CERTIFICATE", quote(b.Type))
			continue
		}
		n++
		if err := pem.Encode(&out, &pem.Block{Type: b.Type, Bytes: b.Bytes}); err != nil {
			return "", err
		}
	}
	if n == 0 {
		bad.addf("there is no certificate in PEM (RFC 7468)")
	}
	if n > maxChain {
		bad.addf("the chain has %d certificates, but the limit is %d", n, maxChain)
	}
	return out.String(), bad.err()
}

func normalSealedKey(s string) (string, error) {
	if len(s) > maxPEM {
		return "", fmt.Errorf("length is %d bytes, but the limit is %d", len(s), maxPEM)
	}
	b, rest := pem.Decode([]byte(s))
	switch {
	case b != nil && strings.Contains(b.Type, "PRIVATE KEY"):
		return "", errors.New("the private key is not encrypted; treat it as exposed, generate a new one and " +
			"encrypt it to the nodes' age recipient")
	case b == nil || b.Type != armouredAge || len(b.Headers) > 0 || !bytes.HasPrefix(b.Bytes, []byte(ageFirstLine)):
		return "", errors.New("not an armoured age file; encrypt the key with age -a")
	case len(bytes.TrimSpace(rest)) > 0:
		return "", errors.New("unexpected data after the age file")
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: b.Type, Bytes: b.Bytes})), nil
}
