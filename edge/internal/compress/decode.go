package compress

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// maxWindow is the largest zstd window that HTTP allows (RFC 9659).
const maxWindow = 8 << 20

// Decode removes a Content-Encoding from a whole body. It fails if the result exceeds limit bytes.
func Decode(encoding string, body []byte, limit int) (decoded []byte, err error) {
	var r io.Reader = bytes.NewReader(body)
	switch strings.ToLower(encoding) {
	case "", Identity.String():
		return body, nil
	case Gzip.String():
		r, err = gzip.NewReader(r)
	case Brotli.String():
		r = brotli.NewReader(r)
	case Zstd.String():
		var d *zstd.Decoder
		if d, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow)); err == nil {
			defer d.Close()
		}
		r = d
	default:
		err = fmt.Errorf("unknown content coding %q", encoding)
	}
	if err == nil {
		decoded, err = io.ReadAll(io.LimitReader(r, int64(limit)+1))
	}
	if err == nil && len(decoded) > limit {
		err = fmt.Errorf("the decoded body exceeds %d bytes", limit)
	}
	return decoded, err
}
