package cache

import (
	"net/http"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// Style holds the reason phrase and header name spellings of an HTTP/1.1 response, so that hits
// look like the origin's response.
type Style struct {
	Reason string
	Names  http1.Spellings
}

// clone returns a copy that does not refer to the response's header text.
func (s Style) clone(status int) (c Style) {
	if s.Reason != http.StatusText(status) {
		c.Reason = strings.Clone(s.Reason)
	}
	c.Names = make(http1.Spellings, len(s.Names))
	for i, name := range s.Names {
		c.Names[i] = strings.Clone(name)
	}
	return c
}

// size returns the estimated memory use in bytes.
func (s Style) size() int {
	n := 40 + len(s.Reason)
	for _, name := range s.Names {
		n += 24 + len(name)
	}
	return n
}
