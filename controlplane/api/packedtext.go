package api

import (
	"bytes"
	"hash/maphash"
	"unique"

	"github.com/klauspost/compress/snappy"
)

// packedBlock is the mean number of bytes that packedText compresses at once.
const packedBlock = 32 << 10

var blockSeed = maphash.MakeSeed()

// packedText holds an export while its client reads it, so that a slow client cannot keep a database
// transaction or the decoded records. The text is compressed in blocks.
// Concurrent exports keep one copy of each identical block, so many slow clients cost little more than one.
type packedText struct {
	blocks    []unique.Handle[string] // each is compressed, and has whole lines
	tail      []byte                  // the text after those
	lineStart int                     // where the tail's unfinished line starts
}

func (p *packedText) Write(text []byte) (int, error) {
	for part := range bytes.Lines(text) {
		p.tail = append(p.tail, part...)
		if part[len(part)-1] != '\n' {
			break
		}
		if endsBlock(p.tail[p.lineStart:]) {
			p.compressTail()
		}
		p.lineStart = len(p.tail)
	}
	return len(text), nil
}

// endsBlock picks block boundaries by content, not by offset, so an edit changes only the blocks around it.
func endsBlock(line []byte) bool {
	return maphash.Bytes(blockSeed, line)%packedBlock < uint64(len(line))
}

func (p *packedText) compressTail() {
	block := snappy.Encode(nil, p.tail)
	p.blocks = append(p.blocks, unique.Make(string(block)))
	p.tail = p.tail[:0]
}

// close must be called after the last write.
func (p *packedText) close() {
	if len(p.tail) > 0 {
		p.compressTail()
	}
	p.tail = nil
}

// eachBlock calls visit with the text, in blocks of whole lines. A block is valid only during the call.
func (p *packedText) eachBlock(visit func([]byte) error) (err error) {
	var text []byte
	for _, block := range p.blocks {
		text, err = snappy.Decode(text, []byte(block.Value()))
		if err != nil {
			return err
		}
		if err := visit(text); err != nil {
			return err
		}
	}
	return nil
}
