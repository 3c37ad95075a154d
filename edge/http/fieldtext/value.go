package fieldtext

const (
	wordSize = 8
	// Multiplying a byte by eachByte repeats it in every byte of a word.
	eachByte = 0x0101010101010101
	del      = 0x7f
)

// ValidValue reports whether s has no control character other than a tab (RFC 9110 §5.5).
func ValidValue(s string) bool {
	if len(s) >= wordSize && !anyWordHasControl(s) {
		return true
	}
	for i := range len(s) {
		isControl := s[i] < ' ' || s[i] == del
		if isControl && s[i] != '\t' {
			return false
		}
	}
	return true
}

// anyWordHasControl reports whether s, which is at least one word long, has a control character.
func anyWordHasControl(s string) bool {
	found := controls(word(s[len(s)-wordSize:])) // it can overlap the word before it
	for ; len(s) > wordSize; s = s[wordSize:] {
		found |= controls(word(s))
	}
	return found != 0
}

// word returns the first eight bytes of s. The compiler makes this one load.
func word(s string) uint64 {
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}

// controls returns zero unless a byte of w is a control character.
func controls(w uint64) uint64 {
	belowSpace := w - ' '*eachByte         // borrows the high bit of such a byte
	isDel := (w ^ del*eachByte) - eachByte // likewise, because DEL has become zero
	ascii := ^w & (0x80 * eachByte)
	return (belowSpace | isDel) & ascii
}
