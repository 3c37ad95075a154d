package doctor

import (
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/host/launcher"
)

// Server describes the settings of a standalone server, which only its own machine can read.
type Server struct {
	launcher.Launcher
	// Err is set if its settings file is invalid. The other fields are then zero.
	Err error
	// OnlySaved names the settings that apply although the server was not started with them.
	OnlySaved []string
	// Shared names the settings that joined nodes should have too, but do not report.
	Shared       []string
	HasBackupDir bool
	// WantsLoopback means that the server expects a load balancer, or is closed to visitors.
	WantsLoopback bool
	// Refused names the live sites that its allow-lists break, and Allow says how to extend those.
	Refused []string
	Allow   string
}

// checkSettings adds a step for each thing that there is to say. s may be nil.
func (s *Server) checkSettings(r *Report, nodes []client.InstallationNode) {
	if s == nil {
		return
	}
	if s.Allow != "" {
		step := Warning.saying("the settings do not allow the origins or files of %s", strings.Join(s.Refused, ", "))
		r.add("allow_lists", step.fix("%s", s.Allow))
	}
	names := strings.Join(s.OnlySaved, ", ")
	switch {
	case s.Err != nil:
		r.add("saved_settings", Warning.saying("%v", s.Err).fix("correct the file, or the server's next start fails"))
	case names == "":
	case s.Kind == launcher.Terminal: // it is meant to start without flags
		r.add("saved_settings", OK.saying("settings.env supplies %s; to clear one, delete its line and %s", names, s.Apply()))
	default:
		step := Warning.saying("%s lacks %s, but the saved values still apply", s.Source(), names)
		r.add("saved_settings", step.fix("to keep one, copy its line from settings.env; to clear one, leave it empty: %s", s.AdviseClearing(s.OnlySaved)))
	}
	if len(nodes) > 1 && s.Shared != nil {
		step := Skipped.saying("other nodes do not report %s; gdn doctor there compares it, and gdn join updates it", strings.Join(s.Shared, " or "))
		r.add("node_settings", step.optional())
	}
}

// refusesSiteOf reports whether the allow-lists break a live site of a zone. s may be nil.
func (s *Server) refusesSiteOf(zoneName string) bool {
	inZone := func(host string) bool { return strings.HasSuffix("."+host, "."+zoneName) }
	return s != nil && s.Allow != "" && slices.ContainsFunc(s.Refused, inZone)
}

// isReachedFromOutside reports whether a request to another address has arrived, as through a router.
func (h *host) isReachedFromOutside() bool {
	for _, e := range h.entrances {
		for _, scheme := range h.schemes(e) {
			if p := e.port(scheme); p.reachesNode && !p.address.Addr().IsLoopback() {
				return true
			}
		}
	}
	return false
}

// checkLoopback turns a working connection into a warning if visitors have no way to make it.
func (h *host) checkLoopback(working Step) Step {
	// A fleet for local use, such as gdn dev, gives loopback as its public address.
	forLocalUse := len(h.nodes.Addresses) > 0 || isLocalhost(h.name.String())
	intended := len(h.settings.TrustedProxies) > 0 || (h.Server != nil && h.Server.WantsLoopback)
	reachable := !h.nodes.LoopbackOnly || h.isReachedFromOutside()
	if reachable || forLocalUse || intended {
		return working
	}
	var started launcher.Launcher
	if h.Server != nil {
		started = h.Server.Launcher
	}
	step := Warning.saying("the nodes listen only on loopback, so visitors cannot connect; local %s", working.Observed)
	return step.fix("%s; do the same for GUARDYN_HTTPS_LISTEN=:443; if a proxy is in front instead, add it to the zone's trusted_proxies",
		started.Advise("GUARDYN_HTTP_LISTEN", ":80"))
}
