package web

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/protocol/reachcheck"
	"github.com/guardyn-edge/guardyn/zone"
)

// serveChallenge responds to the CA's HTTP-01 request, and reports whether it did. It runs before the
// zone's limits, redirects and rules. Unknown tokens take the normal path, because the origin may
// have its own ACME client.
func (x *exchange) serveChallenge(host, path string) bool {
	if x.zone == nil || x.r.Method != http.MethodGet {
		return false
	}
	response := x.zone.TLS.HTTPChallenge(host, path)
	if response == "" && path == reachcheck.Path {
		// gdn doctor also probes the hosts that have no managed certificate.
		response = reachcheck.Response(string(x.zone.Config.ID), host)
	}
	if response != "" {
		x.answer(http.StatusOK, "text/plain", response)
	}
	return response != ""
}

// serveLocalChallenge is like serveChallenge for Config.HTTPChallenge. It needs no view.
func (x *exchange) serveLocalChallenge() bool {
	respond := x.server.config.HTTPChallenge
	if respond == nil || x.r.TLS != nil || x.r.Method != http.MethodGet {
		return false
	}
	host, _ := zone.NormalizeHost(x.r.Host) // an invalid host matches nothing
	response := respond(x.r.Context(), host, x.r.RequestURI)
	if response != "" {
		x.answer(http.StatusOK, "text/plain", response)
	}
	return response != ""
}
