package events

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"time"
)

// ID identifies a request. It holds the Unix time in 4 bytes, 8 random bytes, and a 4-byte tag
// that depends on those and on the deciding rule's key. The control plane can thus name the rule of
// a request that was sampled out, while two IDs of one rule look unrelated.
type ID [16]byte

// NewID returns a new ID for a request that rule decided. rule may be nil.
func NewID(at time.Time, rule *Rule) (id ID) {
	var key RuleKey
	if rule != nil {
		key = rule.key
	}
	binary.BigEndian.PutUint32(id[:], uint32(at.Unix()))
	binary.BigEndian.PutUint64(id[4:], rand.Uint64())
	binary.BigEndian.PutUint32(id[12:], id.tag(key))
	return id
}

// tag applies the finalizer of SplitMix64.
func (id ID) tag(key RuleKey) uint32 {
	x := binary.BigEndian.Uint64(id[4:]) ^ uint64(key)
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return uint32(x >> 32)
}

// ParseID reads the result of String, in either case.
func ParseID(s string) (ID, error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(ID{}) {
		return ID{}, errors.New("a request ID has 32 hexadecimal digits; copy it from the error page or its X-Guardyn-Request-Id header")
	}
	return ID(b), nil
}

// String returns 32 hexadecimal digits.
func (id ID) String() string {
	var text [32]byte
	hex.Encode(text[:], id[:])
	return string(text[:])
}

// Time returns the second in which the ID was made.
func (id ID) Time() time.Time { return time.Unix(int64(binary.BigEndian.Uint32(id[:])), 0).UTC() }

// DecidedBy reports whether the ID was made for the rule with key. It is wrong once in 2^32 tries.
func (id ID) DecidedBy(key RuleKey) bool { return id.tag(key) == binary.BigEndian.Uint32(id[12:]) }
