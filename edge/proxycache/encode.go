package proxycache

import (
	"io"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/http/compress"
)

// bodyWriter is the destination of the client's response body.
type bodyWriter interface {
	io.Writer
	Flush()
}

// EnableCompression lets the transaction compress its response. Call it before rules change r.
func (tx *Transaction) EnableCompression(r *http.Request) {
	tx.compresses, tx.offer = true, compress.Accept(r)
}

// mayCompress reports whether compression could change the headers or the body of a hit on o.
func (tx *Transaction) mayCompress(o *cache.Object) bool {
	if !tx.compresses {
		return false
	}
	for i := range o.Fields {
		if f := &o.Fields[i]; f.Name == "Content-Type" {
			return compress.Worthwhile(f.Values, int64(len(o.Body)))
		}
	}
	return false
}

// client returns the writer for the response body. It is valid once the headers are sent.
func (tx *Transaction) client() bodyWriter {
	if tx.encoder != nil {
		return tx.encoder
	}
	return tx.Writer
}

// sendHead applies the response rules, selects a coding and sends the headers. o is the object being
// served, if any. If the cache has a compressed copy, sendHead also sends that and returns true.
func (tx *Transaction) sendHead(status int, o *cache.Object) (complete bool) {
	tx.Proxy.PrepareHead(status)
	var encoded []byte
	if tx.compresses {
		encoded = tx.selectEncoding(status, o)
	}
	tx.Writer.WriteHeader(status)
	if encoded != nil && tx.Request.Method != http.MethodHead {
		tx.Writer.Write(encoded) //nolint:errcheck // fails only if the client disconnected
	}
	return encoded != nil
}

// selectEncoding adjusts the response headers for compression. To compress, it either returns a
// cached body or starts tx.encoder.
func (tx *Transaction) selectEncoding(status int, o *cache.Object) []byte {
	h := tx.Writer.Header()
	if status == http.StatusNotModified {
		var cached http.Header
		if o != nil {
			cached = o.Header()
			cached["Content-Length"] = o.ContentLength()
		}
		tx.offer.NotModified(h, cached, bodyLength(http.StatusOK, cached))
		return nil
	}
	length, coding := bodyLength(status, h), tx.offer.Coding
	if !tx.offer.Select(status, h, length) {
		return nil
	}
	if o != nil {
		encode := func(w io.Writer) bool { return tx.Config.Encoders.Encode(tx.Zone.Owner(), w, o.Body, coding) }
		if e := tx.Config.Store.Encoded(&tx.Decision.Cache.Key, o, coding.String(), encode); e != nil {
			if e.Body != nil {
				tx.offer.Label(h)
				h["Content-Length"] = e.ContentLength
			}
			return e.Body
		}
	}
	tx.startEncoder(length)
	return nil
}

// startEncoder compresses the body while it is sent, if an encoder is free.
func (tx *Transaction) startEncoder(length int64) {
	if tx.Request.Method != http.MethodHead {
		tx.encoder = tx.Config.Encoders.NewStream(tx.Zone.Owner(), tx.Writer, tx.offer.Coding, length)
		if tx.encoder == nil {
			return
		}
	}
	tx.offer.Label(tx.Writer.Header())
}

// finishEncoding ends the compressed stream, if any, after the last byte of the body.
func (tx *Transaction) finishEncoding() {
	if tx.encoder != nil {
		tx.encoder.Finish() //nolint:errcheck // fails only if the client disconnected
		tx.releaseEncoder()
	}
}

func (tx *Transaction) releaseEncoder() {
	if tx.encoder != nil {
		tx.encoder.Release()
		tx.encoder = nil
	}
}

// Encodes reports whether the body is being compressed, so that all of it must pass through Write.
func (tx *Transaction) Encodes() bool { return tx.encoder != nil }
