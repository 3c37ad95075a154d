package web

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/textproto"
	"strings"

	"github.com/guardyn-edge/guardyn/edge"
	"github.com/guardyn-edge/guardyn/edge/http/cookie"
	"github.com/guardyn-edge/guardyn/edge/http/fieldtext"
	"github.com/guardyn-edge/guardyn/edge/http/http1"
	"github.com/guardyn-edge/guardyn/edge/http/originclient"
	"github.com/guardyn-edge/guardyn/internal/syntax/fieldname"
	"github.com/guardyn-edge/guardyn/internal/syntax/gateway"
	"github.com/guardyn-edge/guardyn/zone"
)

const versionHeader = "X-Guardyn-Version"

// maxLoops limits how many Guardyn nodes a request may pass through. It allows one site to proxy to
// another while stopping infinite loops.
const maxLoops = 4

// maxChain limits the X-Forwarded-For addresses that are trusted and forwarded.
const maxChain = 32

// believe returns the client address and whether the peer is a trusted proxy. If it is, the client
// is the nearest untrusted address in X-Forwarded-For, or in one of s.ClientIPHeaders. believe also
// records the forwarding chain and the scheme reported by a trusted peer.
func (x *exchange) believe(s *zone.Settings) (client netip.Addr, trustedPeer bool) {
	x.chain = append(x.chain, x.peer)
	trusted := x.zone.TrustedProxies
	if trusted == nil || !trusted.Contains(x.peer) {
		return x.peer, false
	}
	client = x.peer
	for entry := range gateway.NearestFirst(firstPresent(x.r.Header, fieldname.ClientHeaders(s.ClientIPHeaders))) {
		a, ok := gateway.ParseAddr(entry)
		if !ok || len(x.chain) == maxChain {
			break
		}
		x.chain = append(x.chain, a)
		client = a
		if !trusted.Contains(a) {
			break
		}
	}
	x.believeScheme()
	return client, true
}

// firstPresent returns the values of the first of the named headers that h has.
func firstPresent(h http.Header, names []string) []string {
	for _, name := range names {
		if values := h[name]; len(values) > 0 {
			return values
		}
	}
	return nil
}

// believeScheme sets the scheme from X-Forwarded-Proto. If every proxy appended an entry, it uses
// the one at the client's position. Otherwise it uses the last, since only that one is known to
// come from the peer.
func (x *exchange) believeScheme() {
	at, told := 0, ""
	for entry := range gateway.NearestFirst(x.r.Header["X-Forwarded-Proto"]) {
		if at++; at == 1 || at == len(x.chain)-1 {
			told = entry
		}
	}
	switch {
	case strings.EqualFold(told, "http"):
		x.scheme = "http"
	case strings.EqualFold(told, "https"):
		x.scheme = "https"
	}
}

// cleanRequestHeader removes the headers that rules and origins must not see:
//
//   - hop-by-hop headers, including those listed in Connection (RFC 9110 §7.6.1)
//   - headers reserved for the node, and names that map to the same CGI variables (RFC 3875
//     §4.1.18)
//   - other client address headers, unless the peer is trusted
//   - trailers and the Trailer header
//
// It also normalises cookies and protocol upgrades.
func cleanRequestHeader(r *http.Request, trustedPeer bool) {
	h := r.Header
	upgrade := upgradeOffer(r)
	trailers := http1.Lists(h["Te"], "trailers")
	dropConnectionOptions(h)
	r.Trailer = nil
	for name := range h {
		if fieldtext.Ordinary(name) {
			continue // saves the checks below
		}
		reserved := fieldname.Reserved(name) && !fieldname.API(name)
		untrusted := !trustedPeer && fieldname.AddressClaim(name)
		if reserved || untrusted || fieldname.HopByHop(name) {
			delete(h, name)
		}
	}
	switch {
	case upgrade != "":
		h["Connection"], h["Upgrade"] = []string{"Upgrade"}, []string{upgrade}
	case trailers:
		h["Te"] = []string{"trailers"}
	}
	if cookies, ok := h["Cookie"]; ok {
		h["Cookie"] = cookie.Normalize(cookies)
	}
}

// Receive prepares r for rule evaluation as a node would, removing reserved and hop-by-hop headers.
// peer and scheme describe the connection. It returns the effective client address and scheme,
// which come from forwarding headers if peer is a trusted proxy. It fails only if s is invalid.
func Receive(r *http.Request, s *zone.Settings, peer netip.Addr, scheme string) (client netip.Addr, spoken string, err error) {
	// Replay calls this for every sample, and an exchange is large.
	if len(s.TrustedProxies) == 0 {
		cleanRequestHeader(r, false)
		return peer, scheme, nil
	}
	trusted, err := edge.CompilePrefixes(s.TrustedProxies)
	if err != nil {
		return netip.Addr{}, "", fmt.Errorf("trusted_proxies: %w", err)
	}
	x := exchange{r: r, zone: &edge.Zone{TrustedProxies: trusted}, peer: peer, scheme: scheme}
	client, trustedPeer := x.believe(s)
	cleanRequestHeader(r, trustedPeer)
	return client, x.scheme, nil
}

// dropConnectionOptions removes the headers that Connection lists.
func dropConnectionOptions(h http.Header) {
	for _, v := range h["Connection"] {
		for name := range strings.SplitSeq(v, ",") {
			if name = textproto.TrimString(name); name != "" {
				h.Del(name)
			}
		}
	}
}

// loops counts the occurrences of this platform in CDN-Loop.
func loops(h http.Header) int {
	n := 0
	for _, v := range h["Cdn-Loop"] {
		for part := range strings.SplitSeq(v, ",") {
			if id, _, _ := strings.Cut(part, ";"); strings.EqualFold(strings.TrimSpace(id), originclient.LoopToken) {
				n++
			}
		}
	}
	return n
}
