package seal

import (
	"bytes"
	"hash/maphash"

	"github.com/klauspost/compress/zstd"

	"github.com/guardyn-edge/guardyn/snapshot"
)

// Opener verifies a payload without decompressing the runs that it shares with an earlier one. It
// still checks the signature over the whole payload and the content hash over all zones.
type Opener struct {
	Base *Candidate // the earlier payload; may be nil
}

// Open is like the function Open.
func (o Opener) Open(a Artefact, t TrustedKeys, prev *snapshot.Snapshot) (*Verified, error) {
	return opener{newOpener().unpack, o.Base}.open(a, t, prev)
}

// OpenCandidate is like the function OpenCandidate.
func (o Opener) OpenCandidate(s Sealed, t TrustedKeys, prev *snapshot.Snapshot) (*Candidate, error) {
	return opener{newOpener().unpack, o.Base}.candidate(s, t, prev)
}

// layout maps the compressed runs of a payload to their zones. It is only a hint: a wrong match
// fails the content hash, and the payload is then decompressed in full.
type layout struct {
	seed   maphash.Seed
	window uint64
	runs   map[uint64]knownRun // by the hash of the end of the first block
}

type knownRun struct {
	zones  snapshot.Span
	plain  int    // bytes in the document
	blocks []byte // part of the payload
}

// blocksSize returns the length of the first n blocks of b, which checkFrame has accepted, or
// len(b) if there are fewer.
func blocksSize(b []byte, n int) int {
	at := 0
	for ; n > 0 && at+blockHeader <= len(b); n-- {
		head := int(b[at]) | int(b[at+1])<<8 | int(b[at+2])<<16
		size := head >> 3
		if head>>1&3 == blockRLE {
			size = 1
		}
		at += blockHeader + size
	}
	if n > 0 {
		return len(b)
	}
	return min(at, len(b))
}

// layoutOf returns the layout of a payload that decodes to s, or nil if it has other boundaries
// than a Sealer would choose.
func layoutOf(payload []byte, s *snapshot.Snapshot) *layout {
	var h zstd.Header
	if h.Decode(payload) != nil || h.SingleSegment {
		return nil
	}
	rest := payload[h.HeaderSize:]
	take := func(sizes ...int) (blocks []byte) {
		n := 0
		for _, size := range sizes {
			n += (size + maxBlock - 1) / maxBlock
		}
		end := blocksSize(rest, n)
		blocks, rest = rest[:end], rest[end:]
		return blocks
	}
	take(len(s.Head()))
	runs := cut(s, false)
	l := &layout{seed: maphash.MakeSeed(), window: h.WindowSize, runs: make(map[uint64]knownRun, len(runs))}
	for _, r := range runs {
		// The first run has no leading comma, so a document would be invalid without it.
		if b := take(r.sections(s)...); r.from > 0 {
			l.runs[l.key(b)] = knownRun{snapshot.Span{From: r.from, To: r.to}, r.size, b}
		}
	}
	if len(rest) != blockHeader+len(snapshot.Tail) || len(l.runs) == 0 {
		return nil
	}
	return l
}

func (l *layout) key(blocks []byte) uint64 {
	const keySize = 256
	first := blocks[:blocksSize(blocks, 1)]
	return maphash.Bytes(l.seed, first[max(0, len(first)-keySize):])
}

// parseSuccessor parses s, whose signature is verified, and takes the runs that it shares with c
// from c's snapshot. It returns nil if s must be parsed in full. c may be nil.
func (c *Candidate) parseSuccessor(s Sealed, prev *snapshot.Snapshot) *snapshot.Snapshot {
	var h zstd.Header
	if c == nil || c.layout == nil || checkFrame(s.Payload, MaxDocument, maxWindow) != nil ||
		h.Decode(s.Payload) != nil || h.HasCheckSum || h.WindowSize != c.layout.window {
		return nil
	}
	var (
		blocks  []byte
		omitted []snapshot.Span
	)
	size := int(h.FrameContentSize)
	for l, rest := c.layout, s.Payload[h.HeaderSize:]; len(rest) > 0; {
		r, ok := l.runs[l.key(rest)]
		if ok && bytes.HasPrefix(rest, r.blocks) {
			omitted, rest, size = append(omitted, r.zones), rest[len(r.blocks):], size-r.plain
			continue
		}
		n := blocksSize(rest, 1)
		blocks, rest = append(blocks, rest[:n]...), rest[n:]
	}
	if len(omitted) == 0 || size <= 0 {
		return nil
	}
	doc, err := unpack(append(appendFrameHeader(nil, uint32(size), int(h.WindowSize)), blocks...), MaxDocument)
	if err != nil {
		return nil
	}
	snap, err := snapshot.ParseSparse(doc, c.snap, omitted, prev)
	if err != nil || snap.Meta().Version != s.Version || snap.ContentHash() != s.ContentHash {
		return nil
	}
	return snap
}
