package seal

import (
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// Size limits for compressed and decompressed snapshots.
const (
	// MaxPayload is the maximum size in bytes of a compressed payload.
	MaxPayload = 512 << 20
	// MaxDocument is the maximum size in bytes of a decompressed snapshot document.
	MaxDocument = 1 << 30
	// maxWindow is the maximum zstd window in bytes. RFC 8878 §3.1.1.1.2 recommends that all
	// decoders support this size.
	maxWindow = 8 << 20
	// maxBlock is the maximum size of a zstd block (RFC 8878 §3.1.1.2.4).
	maxBlock = 128 << 10
)

// DocumentSize returns the size that a payload declares for its document, without decompressing it.
// It reports false if the header is malformed or the size exceeds MaxDocument.
func DocumentSize(payload []byte) (int64, bool) {
	var h zstd.Header
	if h.Decode(payload) != nil || h.FrameContentSize > MaxDocument {
		return 0, false
	}
	return int64(h.FrameContentSize), true
}

// checkFrame checks, without decompressing, that payload is exactly one zstd frame (RFC 8878
// §3.1.1). The frame must declare a content size that is at most limit and that its blocks can
// produce. It must not name a dictionary or need a window larger than window.
func checkFrame(payload []byte, limit int64, window int) error {
	var h zstd.Header
	if err := h.Decode(payload); err != nil {
		return fmt.Errorf("not a zstd frame: %w", err)
	}
	switch {
	case h.Skippable:
		return errors.New("data starts with a skippable frame")
	case h.DictionaryID != 0:
		return errors.New("zstd frame needs a dictionary, which is not supported here")
	case !h.HasFCS:
		return errors.New("frame does not declare its decompressed size")
	case h.FrameContentSize > uint64(limit):
		return fmt.Errorf("decompressed size of %d bytes exceeds the limit of %d", h.FrameContentSize, limit)
	case h.SingleSegment && h.FrameContentSize > uint64(window) || !h.SingleSegment && h.WindowSize > uint64(window):
		return fmt.Errorf("zstd frame window size exceeds %d bytes", window)
	}
	var most int64 // upper bound on the decompressed size
	errShort := errors.New("frame is truncated")
	rest := payload[h.HeaderSize:]
	for last := false; !last; {
		if len(rest) < 3 {
			return errShort
		}
		head := int(rest[0]) | int(rest[1])<<8 | int(rest[2])<<16
		rest = rest[3:]
		last = head&1 != 0
		size := head >> 3
		if size > maxBlock {
			return errors.New("frame has a block that is too large")
		}
		switch head >> 1 & 3 {
		case 0: // raw
			most += int64(size)
		case 1: // RLE
			most += int64(size)
			size = 1
		case 2:
			most += maxBlock
		default:
			return errors.New("frame has a block of a reserved type")
		}
		if len(rest) < size {
			return errShort
		}
		rest = rest[size:]
	}
	if h.HasCheckSum {
		if len(rest) < 4 {
			return errShort
		}
		rest = rest[4:]
	}
	if len(rest) > 0 {
		return fmt.Errorf("unexpected trailing data: %d bytes follow the frame", len(rest))
	}
	if int64(h.FrameContentSize) > most {
		return errors.New("frame declares more content than its blocks can hold")
	}
	return nil
}

// unpack decompresses a signed but otherwise unchecked payload. It allocates at most limit bytes
// for the document, plus one window.
func unpack(payload []byte, limit int64) ([]byte, error) {
	if err := checkFrame(payload, limit, maxWindow); err != nil {
		return nil, err
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow),
		zstd.WithDecoderMaxMemory(uint64(limit)), zstd.WithDecoderLowmem(true))
	if err != nil {
		return nil, err
	}
	defer dec.Close()
	return dec.DecodeAll(payload, nil)
}
