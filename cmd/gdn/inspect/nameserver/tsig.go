package nameserver

import (
	"crypto/hmac"
	"encoding/hex"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	// fudge is the permitted clock difference in seconds.
	fudge = 300
	// maxUnsigned is how many consecutive messages may lack a signature (RFC 8945 §5.3.1).
	maxUnsigned = 99

	fixSecret = "check that the key's secret and algorithm match the server's"
	fixClock  = "synchronize both clocks; TSIG allows a difference of 5 minutes"
)

// A signer signs a transfer request and verifies the response. Unlike the DNS library's provider,
// it supports HMAC-MD5 and unsigned intermediate messages.
type signer struct {
	*Key
	mac      string // of the last signed message, in hex
	started  bool   // a response was verified
	unsigned [][]byte
}

// Generate implements [dns.TsigProvider].
func (s *signer) Generate(data []byte, _ *dns.TSIG) ([]byte, error) {
	h := hmac.New(algorithms[s.algorithm], s.secret)
	h.Write(data)
	return h.Sum(nil), nil
}

// Verify implements [dns.TsigProvider]. data starts with the previous MAC and its length.
func (s *signer) Verify(data []byte, t *dns.TSIG) error {
	n := 2 + len(s.mac)/2
	want, _ := s.Generate(slices.Concat(data[:n], slices.Concat(s.unsigned...), data[n:]), t)
	if got, err := hex.DecodeString(t.MAC); err != nil || !hmac.Equal(got, want) {
		return dns.ErrSig
	}
	return nil
}

func (s *signer) sign(q *dns.Msg) (wire []byte, err error) {
	q.SetTsig(s.name, s.algorithm, fudge, time.Now().Unix())
	wire, s.mac, err = dns.TsigGenerateWithProvider(q, s, "", false)
	return wire, err
}

// check verifies the next message of the response. The first and the last must be signed.
func (s *signer) check(wire []byte, m *dns.Msg, last bool) error {
	t := m.IsTsig()
	if t == nil {
		if !s.started || last || len(s.unsigned) == maxUnsigned {
			return failure("configure the key on the server, or transfer without a key", "the response is not signed")
		}
		s.unsigned = append(s.unsigned, wire)
		return nil
	}
	switch err := dns.TsigVerifyWithProvider(wire, s, s.mac, s.started); {
	case errors.Is(err, dns.ErrTime):
		return failure(fixClock, "the response was signed at %s, which is too far from this machine's time", unixTime(t.TimeSigned))
	case err != nil:
		return failure(fixSecret, "the response has an invalid TSIG signature")
	}
	s.mac, s.started, s.unsigned = t.MAC, true, nil
	return nil
}

// rejection explains the error in a response's TSIG record.
func (k *Key) rejection(t *dns.TSIG) error {
	name, algorithm := strings.TrimSuffix(k.name, "."), strings.Split(k.algorithm, ".")[0]
	switch t.Error {
	case dns.RcodeBadKey:
		return failure("check the key's name and algorithm, and that the server allows this key to transfer the zone from your address",
			"the server does not accept the %s key %s (BADKEY)", algorithm, name)
	case dns.RcodeBadSig:
		return failure(fixSecret, "the server rejected the signature of the %s key %s (BADSIG)", algorithm, name)
	case dns.RcodeBadTime:
		if now, err := strconv.ParseUint(t.OtherData, 16, 48); err == nil {
			return failure(fixClock, "the server's time is %s, which is too far from this machine's (BADTIME)", unixTime(now))
		}
		return failure(fixClock, "the server's time is too far from this machine's (BADTIME)")
	}
	return failure(fixSecret, "the server rejected the key %s (%s)", name, rcodeName(int(t.Error)))
}

func unixTime(seconds uint64) string { return time.Unix(int64(seconds), 0).UTC().Format(time.RFC3339) }
