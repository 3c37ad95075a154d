package replay

import (
	"net/http"
	"net/netip"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
)

// Tally counts the page loads and clients of recent samples. The zero value is empty.
type Tally struct {
	evidence.Audience
	clients map[netip.Addr]bool
}

// Add counts a sample, given its decoded request and response headers. It ignores exemplars.
func (t *Tally) Add(s *traffic.Sample, r *traffic.Request, response http.Header, client netip.Addr) {
	if s.Exemplar {
		return
	}
	if t.clients == nil {
		t.clients = map[netip.Addr]bool{}
	}
	t.clients[client] = true
	t.Clients = float64(len(t.clients))
	if loadsPage(r, response) {
		t.PageLoads += s.Volume
	}
}

func loadsPage(r *traffic.Request, response http.Header) bool {
	if r.Method != http.MethodGet {
		return false
	}
	// Browsers send this only over HTTPS.
	if destination := r.Header.Get("Sec-Fetch-Dest"); destination != "" {
		return destination == "document"
	}
	return strings.Contains(r.Header.Get("Accept"), "text/html") || isHTML(response)
}
