package spool

import (
	"fmt"

	"github.com/guardyn-edge/guardyn/protocol/fair"
)

// block is a page of memory, or else the BlockSize bytes at an offset in the queue's file.
type block struct {
	page   *page
	offset int64
}

// queue is a sequence of bytes in blocks. It is not safe for concurrent use.
type queue struct {
	store *Store
	owner fair.Owner
	share share
	// fileLimit is the size at which the file stops growing with ErrTooLarge.
	fileLimit int64

	blocks     []block
	start, end int64   // the content, as offsets from the beginning of blocks[0]
	spare      []block // consumed blocks, which are used again before the queue grows
	pages      []*page
	file       *tempFile
	fileSize   int64
}

func (q *queue) len() int64 { return q.end - q.start }

// append adds as much of p as fits, and returns why the rest does not.
func (q *queue) append(p []byte) (n int, err error) {
	for n < len(p) {
		if q.end == int64(len(q.blocks))*BlockSize {
			b, err := q.nextBlock()
			if err != nil {
				return n, err
			}
			q.blocks = append(q.blocks, b)
		}
		b, at := q.blocks[q.end/BlockSize], q.end%BlockSize
		part := p[n:min(len(p), n+BlockSize-int(at))]
		if b.page != nil {
			copy(b.page[at:], part)
		} else if _, err := q.file.WriteAt(part, b.offset+at); err != nil {
			return n, fmt.Errorf("write a temporary file: %w", err)
		}
		n += len(part)
		q.end += int64(len(part))
	}
	return n, nil
}

func (q *queue) nextBlock() (b block, err error) {
	if last := len(q.spare) - 1; last >= 0 {
		b, q.spare = q.spare[last], q.spare[:last]
		return b, nil
	}
	if len(q.pages) < maxBodyMemory/BlockSize {
		if p := q.store.takePage(q.owner, q.share); p != nil {
			q.pages = append(q.pages, p)
			return block{page: p}, nil
		}
	}
	if q.fileSize+BlockSize > q.fileLimit {
		return b, ErrTooLarge
	}
	if err := q.store.takeDisk(q.owner, q.share); err != nil {
		return b, err
	}
	if q.file == nil {
		if q.file, err = q.store.createFile(); err != nil {
			q.store.release(q.owner, nil, BlockSize)
			return b, err
		}
	}
	b.offset = q.fileSize
	q.fileSize += BlockSize
	return b, nil
}

// peek copies content that begins skip bytes after the start, up to the end of its block.
func (q *queue) peek(p []byte, skip int64) (int, error) {
	from := q.start + skip
	b, at := q.blocks[from/BlockSize], from%BlockSize
	p = p[:min(int64(len(p)), BlockSize-at, q.end-from)]
	if b.page != nil {
		return copy(p, b.page[at:]), nil
	}
	if _, err := q.file.ReadAt(p, b.offset+at); err != nil {
		// The cause is not wrapped, because callers would take io.EOF for the end of the body.
		return 0, fmt.Errorf("%w: %v", ErrUnreadable, err) //nolint:errorlint // see above
	}
	return len(p), nil
}

// consume drops the first n bytes, which must not extend beyond the first block.
func (q *queue) consume(n int) {
	if q.start += int64(n); q.start == BlockSize {
		q.spare, q.blocks = append(q.spare, q.blocks[0]), q.blocks[1:]
		q.start, q.end = 0, q.end-BlockSize
	}
}

// release empties the queue and returns its space to the store.
func (q *queue) release() {
	if q.file != nil {
		q.file.discard()
	}
	if len(q.pages) > 0 || q.fileSize > 0 {
		q.store.release(q.owner, q.pages, q.fileSize)
	}
	*q = queue{store: q.store, owner: q.owner, share: q.share, fileLimit: q.fileLimit}
}
