package decision

import (
	"net/http"
	"strings"
)

// SetHSTS sets a response's Strict-Transport-Security header to a zone's policy. It leaves a header
// that has the preload directive unless the policy has it too, because browsers drop a domain from
// their preload lists if the directive disappears or the policy weakens.
func SetHSTS(h http.Header, policy string) {
	const name = "Strict-Transport-Security"
	// Browsers read only the first header (RFC 6797 §8.1).
	if sent := h[name]; len(sent) == 0 || !preloads(sent[0]) || preloads(policy) {
		h[name] = []string{policy}
	}
}

func preloads(policy string) bool {
	for directive := range strings.SplitSeq(policy, ";") {
		if strings.EqualFold(strings.TrimSpace(directive), "preload") {
			return true
		}
	}
	return false
}
