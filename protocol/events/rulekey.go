package events

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"strconv"

	"github.com/guardyn-edge/guardyn/zone"
)

// RuleKey identifies a rule by its content. Its position cannot do that, because snapshots omit
// disabled rules, and rules move.
type RuleKey uint64

// String returns 16 hexadecimal digits.
func (k RuleKey) String() string { return fmt.Sprintf("%016x", uint64(k)) }

func validKey(s string) bool {
	k, err := strconv.ParseUint(s, 16, 64)
	return err == nil && RuleKey(k).String() == s
}

// RuleKeys returns the key of each rule of a phase. A saved rule has the same key as its served
// form. Identical rules are numbered, the enabled ones first.
func RuleKeys(id zone.ID, phase zone.Phase, rules []zone.Rule) []RuleKey {
	keys, twins := make([]RuleKey, len(rules)), map[string]int{}
	for _, enabled := range [...]bool{true, false} {
		for i, r := range rules {
			if (r.Enabled == nil || *r.Enabled) != enabled {
				continue
			}
			r.Enabled = nil
			text := r.Render()
			sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %s", id, phase, twins[text], text))
			keys[i] = RuleKey(binary.BigEndian.Uint64(sum[:]))
			twins[text]++
		}
	}
	return keys
}
