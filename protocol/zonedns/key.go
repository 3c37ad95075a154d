package zonedns

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/zone"
)

// DNSKEY is a public key (RFC 4034 §2.1).
type DNSKEY struct {
	Flags     uint16 `json:"flags"`
	Algorithm uint8  `json:"algorithm"`
	PublicKey []byte `json:"public_key"`
}

// protocol is the only valid value of a DNSKEY's protocol field.
const protocol = 3

// RData returns the data of the key's DNSKEY record in wire format.
func (k DNSKEY) RData() []byte {
	return append(append(binary.BigEndian.AppendUint16(nil, k.Flags), protocol, k.Algorithm), k.PublicKey...)
}

// String returns the data of the key's DNSKEY record as in a zone file.
func (k DNSKEY) String() string {
	return fmt.Sprintf("%d %d %d %s", k.Flags, protocol, k.Algorithm, base64.StdEncoding.EncodeToString(k.PublicKey))
}

func (k DNSKEY) record(owner string) *dns.DNSKEY {
	return &dns.DNSKEY{
		Hdr:   dns.RR_Header{Name: owner, Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET},
		Flags: k.Flags, Protocol: protocol, Algorithm: k.Algorithm, PublicKey: base64.StdEncoding.EncodeToString(k.PublicKey),
	}
}

func (k DNSKEY) equal(o DNSKEY) bool { return bytes.Equal(k.RData(), o.RData()) }

// Tag returns the key tag (RFC 4034 appendix B).
func (k DNSKEY) Tag() uint16 { return k.record(".").KeyTag() }

// DS is the data of a delegation signer record (RFC 4034 §5.1).
type DS struct {
	Tag        uint16 `json:"key_tag"`
	Algorithm  uint8  `json:"algorithm"`
	DigestType uint8  `json:"digest_type"`
	Digest     string `json:"digest"` // in upper-case hex
}

// DSOf returns the data of r.
func DSOf(r *dns.DS) DS { return DS{r.KeyTag, r.Algorithm, r.DigestType, strings.ToUpper(r.Digest)} }

// String returns d as in a zone file.
func (d DS) String() string {
	return fmt.Sprintf("%d %d %d %s", d.Tag, d.Algorithm, d.DigestType, d.Digest)
}

// DS returns the SHA-256 DS of the key for the zone apex.
func (k DNSKEY) DS(apex zone.Name) DS { return DSOf(k.record(apex.String() + ".").ToDS(dns.SHA256)) }

// Matches reports whether d refers to the key of the zone apex.
func (k DNSKEY) Matches(apex zone.Name, d DS) bool {
	r := k.record(apex.String() + ".").ToDS(d.DigestType)
	if r == nil { // a resolver may know the digest type
		return d.Tag == k.Tag() && d.Algorithm == k.Algorithm
	}
	return DSOf(r) == d
}

// NewKey generates a combined ECDSA P-256 key, and encrypts its private half.
func NewKey(to age.Recipient) (Key, error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Key{}, err
	}
	public, err := publicKey(private)
	if err != nil {
		return Key{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return Key{}, err
	}
	defer clear(der)
	sealed, err := Seal(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), to)
	return Key{DNSKEY{dns.ZONE | dns.SEP, dns.ECDSAP256SHA256, public}, sealed}, err
}

// publicKey returns the public half of k in the format of RFC 6605 §4.
func publicKey(k *ecdsa.PrivateKey) ([]byte, error) {
	point, err := k.PublicKey.Bytes()
	if err != nil {
		return nil, err
	}
	return point[1:], nil
}

// Seal returns secret as an armoured age file.
func Seal(secret []byte, to age.Recipient) (string, error) {
	var out strings.Builder
	armoured := armor.NewWriter(&out)
	w, err := age.Encrypt(armoured, to)
	if err != nil {
		return "", err
	}
	_, err = w.Write(secret)
	err = errors.Join(err, w.Close(), armoured.Close())
	return out.String(), err
}

// Secrets decrypts armoured age files.
type Secrets interface {
	Unseal(armoured string) ([]byte, error)
}

// Open decrypts the private key, and checks that it belongs to the public one.
func (k *Key) Open(secrets Secrets) (*ecdsa.PrivateKey, error) {
	text, err := secrets.Unseal(k.Sealed)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
		if private, ok := parsed.(*ecdsa.PrivateKey); ok {
			if public, err := publicKey(private); err == nil && bytes.Equal(public, k.PublicKey) {
				return private, nil
			}
		}
	}
	return nil, errors.New("the encrypted file does not hold the private half of the key")
}

// maxPublicKey limits another provider's key, in bytes. It admits RSA keys of 4,096 bits.
const maxPublicKey = 520

// ParseDNSKEY parses a DNSKEY record of the zone apex, or only its data.
func ParseDNSKEY(apex zone.Name, text string) (DNSKEY, error) {
	const example = `; give a record such as "257 3 13 BASE64", as dig DNSKEY prints it`
	if !strings.Contains(strings.ToUpper(strings.Join(strings.Fields(text), " ")), "DNSKEY ") {
		text = "@ DNSKEY " + text
	}
	parser := dns.NewZoneParser(strings.NewReader("$TTL 0\n"+strings.TrimSpace(text)), apex.String()+".", "")
	rr, _ := parser.Next()
	r, ok := rr.(*dns.DNSKEY)
	if _, more := parser.Next(); !ok || more || parser.Err() != nil {
		return DNSKEY{}, errors.New("the text is not one DNSKEY record" + example)
	}
	public, err := base64.StdEncoding.DecodeString(r.PublicKey)
	switch {
	case !strings.EqualFold(r.Hdr.Name, apex.String()+"."):
		return DNSKEY{}, fmt.Errorf("the key belongs to %.80q, not to %s", r.Hdr.Name, apex)
	case r.Protocol != protocol || r.Flags&dns.ZONE == 0:
		return DNSKEY{}, errors.New("the record is not a zone's key, and may be a DS record" + example)
	case err != nil || len(public) == 0 || len(public) > maxPublicKey:
		return DNSKEY{}, fmt.Errorf("the public key must have 1 to %d bytes in base64%s", maxPublicKey, example)
	}
	return DNSKEY{r.Flags, r.Algorithm, public}, nil
}
