package proxycache

import (
	"errors"
	"io"
	"net/http"

	"github.com/guardyn-edge/guardyn/edge/cache"
	"github.com/guardyn-edge/guardyn/edge/http/compress"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/internal/sys/staticfiles"
	"github.com/guardyn-edge/guardyn/zone/filepaths"
)

// A site's file is never served from the cache, but its compressed form is. That is stored under the
// hash of the content, so it cannot be stale, and releases share it.

// copyCodings holds the coding of each of filepaths.CopyExtensions.
var copyCodings = map[string]compress.Coding{filepaths.Brotli: compress.Brotli, filepaths.Zstd: compress.Zstd, filepaths.Gzip: compress.Gzip}

// SelectFileCoding looks for a precompressed copy of f that the client accepts, and passes the extension
// of each stale one to onStale. Call it before evaluating the request's conditions.
func (tx *Transaction) SelectFileCoding(files *staticfiles.Store, f staticfiles.File, onStale func(extension string)) {
	if tx.offer.Coding == compress.Identity || !compress.Worthwhile(f.ContentType, f.Size) {
		return
	}
	if h := tx.Request.Header; tx.offer.MayResumeCompressed(h["If-Range"]) {
		delete(h, "Range")
	}
	for _, extension := range filepaths.CopyExtensions {
		coding := copyCodings[extension]
		if !tx.offer.Accepts(coding) {
			continue
		}
		found, err := staticfiles.OpenPrecompressed(files, f, extension, func(src io.Reader) (io.ReadCloser, error) {
			return tx.Config.Encoders.NewDecoder(tx.Zone.Owner(), src, coding)
		})
		if err == nil {
			tx.precompressed = found
			tx.offer.Prefer(tx.Request.Header, coding)
			return
		}
		if errors.Is(err, staticfiles.ErrStale) {
			onStale(extension)
		}
	}
}

// WriteFileHead is like WriteHead for a response with the whole of f. It returns the body to send, which
// is f or its compressed form, and is valid until Close.
func (tx *Transaction) WriteFileHead(f staticfiles.File) (body staticfiles.File) {
	h := tx.Writer.Header()
	if tx.Fingerprint != nil {
		tx.Fingerprint.Head(http.StatusOK, h)
	}
	tx.Proxy.PrepareHead(http.StatusOK)
	body = f
	if tx.compresses && tx.offer.Select(http.StatusOK, h, f.Size) {
		body = tx.encodeFile(f)
	}
	tx.Writer.WriteHeader(http.StatusOK)
	return body
}

func (tx *Transaction) encodeFile(f staticfiles.File) staticfiles.File {
	encoded := tx.precompressed
	if encoded.Metadata == nil {
		o := tx.cachedEncoding(f)
		if o == nil {
			tx.startEncoder(f.Size)
			return f
		}
		tx.foundHold = o.Hold()
		encoded = staticfiles.File{Data: o.Body, Metadata: &staticfiles.Metadata{Size: int64(len(o.Body)), ContentLength: o.ContentLength()}}
	}
	h := tx.Writer.Header()
	tx.offer.Label(h)
	h["Content-Length"] = encoded.ContentLength
	tx.fingerprintFile(f)
	return encoded
}

// fingerprintFile records f in place of the bytes that are sent.
func (tx *Transaction) fingerprintFile(f staticfiles.File) {
	fingerprint := tx.Fingerprint
	if fingerprint == nil || tx.Request.Method == http.MethodHead {
		return
	}
	start := make([]byte, min(f.Size, traffic.Unhashed(fingerprint)))
	n, _ := io.ReadFull(staticfiles.Reader(f), start) // a file that has shrunk only gets another hash
	fingerprint.Body(start[:n])
	traffic.SkipBody(fingerprint, f.Size-int64(n))
	tx.Fingerprint = nil
}

// fileScheme is the scheme in the keys of compressed files. No request has it.
const fileScheme = "file"

// filePolicy and fileHeader keep a compressed file fresh until it is evicted.
var (
	filePolicy = &cache.Policy{}
	fileHeader = http.Header{"Cache-Control": {"max-age=31536000"}}
)

// cachedEncoding returns an object whose body is f in the client's coding, or nil if the cache cannot
// hold one. Concurrent requests wait for the first, which compresses f.
func (tx *Transaction) cachedEncoding(f staticfiles.File) *cache.Object {
	store, hash, z := tx.Config.Store, staticfiles.Hash(f), tx.Zone.Config
	if store == nil || hash == "" {
		return nil
	}
	key := cache.Key{Zone: z.ID, Apex: z.Name, Scheme: fileScheme, Path: hash, Query: tx.offer.Coding.String()}
	lookup := func() cache.Found { return store.Lookup(&key, filePolicy, &cache.Asked{}, tx.Config.Now()) }
	if found := lookup(); found.Object != nil || found.Outcome == cache.Passing {
		return found.Object
	}
	shared, _, _ := tx.Config.compressing.Do(string(key.Zone)+" "+key.Path+key.Query, func() (any, error) {
		found := lookup() // another request may have just finished
		if found.Object != nil || found.Outcome == cache.Passing {
			return found.Object, nil
		}
		return tx.fillWithFile(store.Alone(&key, filePolicy, &found), f, key.Query), nil
	})
	return shared.(*cache.Object) //nolint:errcheck // the function returns no other type
}

// fillWithFile compresses f into a flight, and ends that. It returns nil if it fails.
func (tx *Transaction) fillWithFile(flight *cache.Flight, f staticfiles.File, query string) *cache.Object {
	now := tx.Config.Now()
	w := &flightWriter{flight: flight}
	o, why := filePolicy.Judge(&cache.Asked{}, &cache.Head{Status: http.StatusOK, Header: fileHeader, Requested: now, Received: now})
	if why == "" {
		why = flight.Begin(o, -1)
	}
	read := func(dst io.Writer) error { return staticfiles.CopyHashed(dst, f) }
	if why == "" && tx.Config.Encoders.EncodeFrom(tx.Zone.Owner(), w, read, tx.offer.Coding) {
		o, _ = flight.End(cache.Settled{Policy: filePolicy, Query: query}) // the waiters can use it even if it is not stored
		return o
	}
	flight.Release(now, w.refusal == cache.ReasonSize)
	flight.Drop()
	return nil
}

// flightWriter fails when its flight has no room.
type flightWriter struct {
	flight  *cache.Flight
	refusal string
}

func (w *flightWriter) Write(p []byte) (n int, err error) {
	w.refusal, err = w.flight.Write(p)
	if w.refusal != "" {
		return 0, io.ErrShortWrite
	}
	return len(p), err
}
