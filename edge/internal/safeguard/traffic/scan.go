package traffic

import (
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/edge/internal/compress"
	"github.com/guardyn-edge/guardyn/edge/internal/safeguard/needs"
)

// Limits on finding the needs of sampled pages and scripts, for the whole node.
const (
	maxScanned = 1 << 20 // bytes of one body, encoded and decoded
	maxScans   = 8       // bodies held at once
	// Each byte uses scanCost of a budget that grows with time, up to scanBurst. That allows half a
	// megabyte a second, which takes about 0.5% of one processor.
	scanCost   = 2 * time.Microsecond
	scanBurst  = 10 * time.Second
	minScanned = 2 << 10 // the bytes charged for a smaller body
)

// scanner decides which bodies are scanned.
type scanner struct {
	mu     sync.Mutex
	active int
	spent  time.Time // the budget is available again from this time
}

// scan holds a body until it is complete.
type scan struct {
	of       func([]byte) needs.List
	encoding string
	body     []byte
}

// begin returns nil unless the response is a page or script that the budget allows. The caller must
// pass any other result to end.
func (s *scanner) begin(status int, contentType, encoding string, now func() time.Time) *scan {
	var of func([]byte) needs.List
	switch media, _, _ := strings.Cut(contentType, ";"); {
	case status != http.StatusOK:
		return nil
	case strings.EqualFold(media, "text/html"):
		of = needs.OfPage
	case strings.HasSuffix(media, "javascript"):
		of = needs.OfScript
	default:
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.active == maxScans || now().Before(s.spent) {
		return nil
	}
	s.active++
	return &scan{of: of, encoding: encoding}
}

func (c *scan) write(p []byte) {
	if c.of == nil || len(c.body)+len(p) > maxScanned {
		c.of, c.body = nil, nil
		return
	}
	c.body = append(c.body, p...)
}

// end returns the needs of a complete body.
func (s *scanner) end(c *scan, complete bool, now time.Time) (list needs.List) {
	size := len(c.body)
	if complete && c.of != nil {
		body, err := compress.Decode(c.encoding, c.body, maxScanned)
		if size = max(size, len(body)); err == nil {
			list = c.of(body)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if earliest := now.Add(-scanBurst); s.spent.Before(earliest) {
		s.spent = earliest
	}
	s.active, s.spent = s.active-1, s.spent.Add(time.Duration(max(size, minScanned))*scanCost)
	return list
}
