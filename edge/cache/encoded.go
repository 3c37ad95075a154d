package cache

import (
	"bytes"
	"io"
	"slices"
	"strconv"

	"github.com/maypok86/otter/v2"
)

// Encoding is an object's body in another content coding. It belongs to the object, so it expires,
// is purged and is evicted with it. It must not be modified.
type Encoding struct {
	// Body is nil if the coding does not make the body smaller.
	Body []byte
	// ContentLength is the Content-Length header for Body.
	ContentLength []string

	coding string
	next   *Encoding
}

// encodingOverhead is the size of an Encoding in bytes, excluding its body.
const encodingOverhead = 112

func (o *Object) encoding(coding string) *Encoding {
	e := o.encodings.Load()
	for e != nil && e.coding != coding {
		e = e.next
	}
	return e
}

// weight returns the memory use of o and its encodings in bytes.
func (o *Object) weight() int64 {
	n := o.size
	for e := o.encodings.Load(); e != nil; e = e.next {
		n += encodingOverhead + int64(cap(e.Body))
	}
	return n
}

// Encoded returns o's body in a content coding. The first call runs encode and stores its output,
// while concurrent calls wait. Encoded returns nil if o is not stored under k, if the memory for
// in-flight responses is exhausted, or if encode returns false.
func (c *Cache) Encoded(k *Key, o *Object, coding string, encode func(io.Writer) bool) *Encoding {
	if e := o.encoding(coding); e != nil {
		return e
	}
	o.encodeMu.Lock()
	defer o.encodeMu.Unlock()
	if e := o.encoding(coding); e != nil {
		return e
	}
	hash, size := c.hash(k), int64(len(o.Body))
	if stored, ok := c.objects.GetEntryQuietly(hash); !ok || !slices.Contains(stored.Value.variants, o) {
		return nil
	}
	owner := c.owners.Of(k.Zone)
	if !c.reserve(owner, size) {
		return nil
	}
	defer c.fills.Release(owner, size)
	var out bytes.Buffer
	if !encode(&out) {
		return nil
	}
	e := &Encoding{coding: coding, next: o.encodings.Load()}
	if out.Len() < len(o.Body) {
		e.Body, e.ContentLength = bytes.Clone(out.Bytes()), []string{strconv.Itoa(out.Len())}
	}
	o.encodings.Store(e)
	if o.account != nil {
		o.account.settle(o.weight()) // o may have been removed since the check above
	}
	c.objects.ComputeIfPresent(hash, func(old *entry) (*entry, otter.ComputeOp) {
		grown := &entry{key: old.key, variants: old.variants, pass: old.pass}
		grown.used.Store(old.used.Load())
		return c.write(grown)
	})
	c.objects.CleanUp()
	return e
}
