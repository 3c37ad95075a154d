package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// checkConnections judges everything between visitors and the nodes: ports, routers and proxies.
// It returns a step for each fault, or one that is OK.
func (h *host) checkConnections(ctx context.Context) (steps []Step) {
	var reached []string
	for _, e := range h.entrances {
		s := h.checkEntrance(ctx, e)
		if s.Status == OK {
			reached = append(reached, s.Observed)
			continue
		}
		// Visitors may never use this address, so it does not fail a site that another one serves.
		if !e.published && len(h.nearest) > 0 && !slices.Contains(h.nearest, e) && s.Status == Failed {
			s.Status = Warning
		}
		steps = append(steps, s)
	}
	if len(h.unvisited) > 0 {
		s := Skipped.saying("no request was sent to %s", h.show(h.unvisited))
		if h.Remote {
			s = s.fix("the control plane connects only to nodes, so check from your own machine").run("gdn doctor %s", quote(h.owner))
		}
		steps = append(steps, s)
	}
	if h.omittedVisits > 0 {
		steps = append(steps, Skipped.saying("only %d of %d combinations of address, scheme and path were requested", len(h.visits), len(h.visits)+h.omittedVisits))
	}
	switch {
	case len(steps) > 0:
		return steps
	case len(reached) == 0:
		return []Step{unchecked(errNoNode)}
	}
	working := OK.saying("requests arrive through %s", list(reached, ", "))
	return []Step{h.checkLoopback(working)}
}

var errNoNode = errors.New("no address of a node is known to be reachable from here")

// checkEntrance returns the worst fault on the way from an entrance to the nodes.
func (h *host) checkEntrance(ctx context.Context, e *entrance) Step {
	schemes := h.schemes(e)
	working := filter(schemes, func(scheme string) bool { return e.port(scheme).reachesNode })
	worst := OK.saying("%s (%s)", h.label(e), strings.Join(working, ", "))
	for _, scheme := range schemes {
		worst = worse(worst, h.checkPort(e, e.port(scheme)))
	}
	if slices.Contains(h.nearest, e) {
		return worst // checkOrigin judges its visits
	}
	for _, path := range h.paths() {
		outside, visited := h.worstVisit(path, e)
		inside, _ := h.worstVisit(path, h.nearest...)
		if visited && outside.outcome.Status.WorseThan(inside.outcome.Status) {
			worst = worse(worst, h.explainDetour(ctx, outside))
		}
	}
	return worst
}

func (h *host) checkPort(e *entrance, p *port) Step {
	where := fmt.Sprintf("port %d of %s", p.address.Port(), h.label(e))
	if !e.published && !h.operator {
		where = h.label(e)
	}
	probe, fix := p.probe, h.portFix(e, p)
	_, notTLS := errors.AsType[tls.RecordHeaderError](probe.err)
	certificate := Step{Status: OK}
	if probe.chain != nil {
		certificate = judgeCertificate(probe)
	}
	// checkCertificate reports what a node itself does in a handshake.
	likeNode := slices.ContainsFunc(h.nearest, func(n *entrance) bool {
		return n.https.probe.stage >= handshaking && sameCertificate(n.https.probe, probe)
	})
	switch {
	case probe.noRoute():
		return Skipped.saying("this machine has no route to %s", h.label(e)).fix("run this check from a network that has one")
	case probe.stage == connecting && !h.provesClosed(e, probe):
		return Warning.saying("%s: %s", where, probe.cause()).fix("%s; if that is so already, run this check from another network", fix)
	case notTLS:
		return Failed.saying("%s does not use TLS", where).fix("%s", fix)
	case probe.stage == handshaking && likeNode:
		return Step{Status: OK}
	case !p.open():
		return Failed.saying("%s: %s", where, probe.cause()).fix("%s; use the PROXY protocol on both a load balancer and the nodes, or on neither", fix)
	case certificate.Status != OK && p.reachesNode && !likeNode:
		return certificate.Status.saying("%s is a proxy with its own certificate: %s", where, certificate.Observed).
			fix("give that proxy a valid certificate for %s, with its chain", h.name)
	case certificate.Status == Failed && !p.reachesNode && (!likeNode || e.reachesNode()):
		return Failed.saying("%s leads to another server: %s", where, certificate.Observed).fix("%s", fix)
	case p.reachesNode, e.https.reachesNode && h.redirectsToHTTPS(probe):
		return Step{Status: OK}
	}
	return Warning.saying("%s responds, but not as a node: %s", where, probe).
		fix("%s; a proxy in front must pass on the Host header and that path, and the nodes must run this release", fix)
}

func (h *host) redirectsToHTTPS(probe hop) bool {
	return probe.location != nil && probe.location.Scheme == "https" && probe.location.Hostname() == h.name.String()
}

// provesClosed reports whether a failed connection would fail for visitors too. Silence alone does not
// show that, because many routers do not forward connections from their own network.
func (h *host) provesClosed(e *entrance, probe hop) bool {
	if !e.published && e.addr().IsLoopback() {
		return false // the API may be reached through a tunnel
	}
	return probe.refused() || e.open()
}

func (h *host) portFix(e *entrance, p *port) string {
	scheme := p.probe.url.Scheme
	target := "the node's " + strings.ToUpper(scheme) + " port"
	if len(h.nearest) > 0 && h.operator && !h.nearest[0].published {
		if own := h.nearest[0].port(scheme).address; own.IsValid() {
			target += fmt.Sprintf(" (%d)", own.Port())
		}
	}
	fix := fmt.Sprintf("make routers, firewalls and proxies pass port %d to %s", standardPorts[scheme], target)
	switch {
	case e.reachesNode():
		return fix
	case e.listed || h.isNode(e.addr()):
		return "check that the node runs and listens on that address, and " + fix
	}
	return fmt.Sprintf("correct or delete the %s record %s of %s, or %s", RecordType(e.addr()), h.label(e), h.owner, fix)
}

// explainDetour explains a visit that ended worse at a published address than at the nodes.
func (h *host) explainDetour(ctx context.Context, v visit) Step {
	s := v.outcome
	s.Observed = fmt.Sprintf("through %s, %s", h.label(v.via), s.Observed)
	switch {
	case s.Status == Skipped:
		return s
	case v.loop != nil && h.repeatsHTTPSRedirect(ctx, v.loop[0]):
		return h.explainProxyLoop(s)
	case v.loop != nil:
		return s.fix("remove the redirect of the proxy at that address, or make it connect to the nodes over HTTPS, or add it to trusted_proxies")
	case v.last().url.Host != v.start.Host:
		return h.fixRedirect(s, v)
	case v.last().nodeError && (v.last().status == http.StatusForbidden || v.last().status == http.StatusTooManyRequests):
		s.Observed += "; the request reached a node, whose rules may see the proxy's address instead of the visitor's"
		return h.trustProxies(s.fix("make the proxy send X-Forwarded-For, and trust the address ranges that it connects from"))
	case v.last().err != nil:
		return s.fix("%s", h.portFix(v.via, v.via.port(v.last().url.Scheme)))
	}
	return s.fix("make the server at %s forward this request to the nodes, with %s as its Host header and TLS server name, or point the name at the nodes",
		h.label(v.via), h.name)
}
