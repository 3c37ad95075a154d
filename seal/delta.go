package seal

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// Successive payloads share whole compressed runs, and the bytes that differ are already
// compressed. The delta encoder therefore uses a rolling hash to find matches anywhere in the
// dictionary and emits the rest as raw blocks. The output is standard zstd but needs no encoder
// tables or window.
const (
	// grain is the number of dictionary bytes per index entry. Matches shorter than two grains may
	// be missed.
	grain = 64
	// maxStride limits the gaps between the indexed grains of a large dictionary. It is well below
	// the usual size of a compressed run.
	maxStride = 8 * grain
	// leastCopy is a match length that justifies a 15-byte block and suits the length codes used by
	// appendCopy.
	leastCopy = 2 * grain
	// rollBy is the rolling hash multiplier, an arbitrary odd number.
	rollBy = 0x9e3779b97f4a7c15
)

// appendDelta appends a single-segment zstd frame that encodes payload using dictionary (RFC 8878
// §5).
func appendDelta(b, payload, dictionary []byte) []byte {
	return appendFrame(b, payload, dictionary, len(dictionary))
}

// appendFrame is like appendDelta for the dictionary source[:start]. The rest of source is either
// empty or the payload, whose repetitions are then encoded as copies too.
func appendFrame(b, payload, source []byte, start int) []byte {
	const magic, single, sizeIn4 = 0xfd2fb528, 1 << 5, 2 << 6
	b = binary.LittleEndian.AppendUint32(b, magic)
	b = append(b, sizeIn4|single)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(payload)))
	last := len(b)
	raw := func(p []byte) {
		for len(p) > 0 {
			n := min(len(p), maxBlock)
			last = len(b)
			b = appendRaw(b, p[:n])
			p = p[n:]
		}
	}
	done := 0
	eachCopy(payload, source, start, func(at, from, size int) {
		raw(payload[done:at])
		for done = at; size >= leastCopy+3; {
			n := min(size, maxBlock)
			last = len(b)
			b = appendCopy(b, n, done+start-from)
			done, from, size = done+n, from+n, size-n
		}
	})
	raw(payload[done:])
	setLast(b, last)
	return b
}

// appendCopy appends a block with no literals and one match of length size at offset back. size
// must be between 131 bytes and 128 KiB. All tables use RLE mode, so symbols take no bits (RFC 8878
// §3.1.1.3.2).
func appendCopy(b []byte, size, back int) []byte {
	const noLiterals, one, oneSymbolEach = 0, 1, 1<<6 | 1<<4 | 1<<2
	// The offset code is log2(back+3). Match length codes are also logarithmic, starting with code
	// 43 for 2^7+3.
	offset, length := uint64(back+3), uint64(size-3)
	n, k := bits.Len64(offset)-1, bits.Len64(length)-1
	// The bitstream is read backwards: the end marker, the offset bits, then the length bits.
	stream := offset<<k | length&(1<<k-1) // the offset's top bit is the end marker
	var text [8]byte
	binary.LittleEndian.PutUint64(text[:], stream)
	used := (n + k + 8) / 8
	b = appendBlockHeader(b, blockCompressed, 6+used)
	b = append(b, noLiterals, one, oneSymbolEach, 0, byte(n), byte(k-7+43))
	return append(b, text[:used]...)
}

// eachCopy calls do, in order, for each range of payload that it finds in source. See appendFrame
// for start.
func eachCopy(payload, source []byte, start int, do func(at, from, size int)) {
	if len(payload) < grain || len(source) < grain {
		return
	}
	// Index the grains by hash. On a collision, the first grain wins.
	stride := min(max(grain, len(source)>>14), maxStride)
	width := bits.Len(uint(len(source)/stride)) + 1
	index := make([]uint32, 1<<width) // position plus one
	slot := func(h uint64) *uint32 { return &index[h*rollBy>>(64-width)] }
	for at := 0; at+grain <= len(source); at += stride {
		if s := slot(hashGrain(source[at:])); *s == 0 {
			*s = uint32(at) + 1
		}
	}
	var out uint64 = 1 // weight of the byte leaving the hash window
	for range grain - 1 {
		out *= rollBy
	}
	done, at := 0, 0
	h := hashGrain(payload)
	for {
		// A decoder can copy only what precedes its position.
		if from := int(*slot(h)) - 1; from >= 0 && from < start+at {
			if n := same(payload[at:], source[from:]); n >= grain {
				back := sameBack(payload[done:at], source[:from])
				if n+back >= leastCopy+3 {
					do(at-back, from-back, n+back)
					done = at + n
					if at = done; at+grain > len(payload) {
						return
					}
					h = hashGrain(payload[at:])
					continue
				}
			}
		}
		if at+grain >= len(payload) {
			return
		}
		h = (h-uint64(payload[at])*out)*rollBy + uint64(payload[at+grain])
		at++
	}
}

// hashGrain returns the polynomial rolling hash of the first grain bytes of b.
func hashGrain(b []byte) (h uint64) {
	// Four bytes in each step shorten the chain of dependent multiplications.
	by := uint64(rollBy)
	by2 := by * by
	by3, by4 := by2*by, by2*by2
	for b = b[:grain]; len(b) >= 4; b = b[4:] {
		h = h*by4 + (uint64(b[0])*by3 + uint64(b[1])*by2 + uint64(b[2])*by + uint64(b[3]))
	}
	return h
}

// same returns the length of the common prefix of a and b.
func same(a, b []byte) int {
	n := min(len(a), len(b))
	const step = 256
	i := 0
	for i+step <= n && bytes.Equal(a[i:i+step], b[i:i+step]) {
		i += step
	}
	for i < n && a[i] == b[i] {
		i++
	}
	return i
}

// sameBack returns the length of the common suffix of a and b.
func sameBack(a, b []byte) int {
	n := 0
	for n < min(len(a), len(b)) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}
