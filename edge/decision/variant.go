package decision

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
)

// distinguish adds client-controlled values to the cache key. The hash is cryptographic, because a
// collision would serve one client's response to another.
func (d *Decision) distinguish(label string, values ...string) {
	if d.Cache.Bypass != "" {
		return
	}
	variant := &d.Cache.Policy.Variant
	b := append(make([]byte, 0, 512), variant[:]...)
	b = append(append(b, label...), 0)
	for _, v := range values {
		b = append(binary.AppendUvarint(b, uint64(len(v))), v...)
	}
	*variant = sha256.Sum256(b)
}

// distinguishSpelling adds the forwarded host and target to the cache key, if they differ from the
// primary key. The origin may respond differently to each spelling.
func (d *Decision) distinguishSpelling(r *Request, path, query string) {
	c, mark := &d.Cache, ""
	if query == "" && len(r.Target) > len(path) {
		mark = "?"
	}
	if query == r.Query {
		query = c.Key.Query
	} else {
		query = c.Policy.Query.Of(query)
	}
	port, sameName := strings.CutPrefix(r.ForwardedHost(), r.Host)
	switch {
	case !sameName || path != c.Key.Path || query != c.Key.Query || mark != "":
	case port == "":
		return
	case c.Policy.Variant == [sha256.Size]byte{}:
		copy(c.Policy.Variant[:], port) // saves a hash per request for sites on other ports
		return
	}
	d.distinguish("target", r.ForwardedHost(), path, mark, query)
}
