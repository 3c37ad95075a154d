package edgehost

import (
	"context"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/filename"
	"github.com/guardyn-edge/guardyn/internal/sys/originguard"
	"github.com/guardyn-edge/guardyn/protocol/nodeproto"
)

const (
	// lookupTime is how long a check of settings resolves the names of origins. It delays a start.
	lookupTime = 2 * time.Second
	// listedSites is how many sites SettingsCheck.Refused names. The others are only counted.
	listedSites = 20
)

// SiteSettings holds the settings that decide whether a node may serve a site.
type SiteSettings struct {
	Origins []netip.Prefix `json:"origins"`
	Files   []string       `json:"files"`
	HTTPS   bool           `json:"https"`
}

// SiteSettingsOf returns that part of cfg.
func SiteSettingsOf(cfg EdgeConfig) SiteSettings {
	return SiteSettings{Origins: cfg.AllowedOrigins, Files: cfg.AllowedFiles, HTTPS: cfg.HTTPSAddr != "" && cfg.HTTPSAddr != Off}
}

// SettingsCheck lists the live sites that some settings keep a node from serving. It is the part of a
// SiteCheck that connects to no origin, so an origin that starts later is not blamed on the settings.
type SettingsCheck struct {
	Refused []SiteFailure `json:"refused"`
	Total   int           `json:"total"`
	// Worse is set if the settings refuse something that those of the running node allow.
	Worse bool `json:"worse"`
	// Origins and Files are the whole values that would allow the sites, or empty if no change is needed.
	Origins string `json:"origins"`
	Files   string `json:"files"`
	// RunningOrigins and RunningFiles are the values of the running node, if they refuse less.
	RunningOrigins string `json:"running_origins,omitzero"`
	RunningFiles   string `json:"running_files,omitzero"`
}

// CheckSettings tests the sites that e serves against settings that it may not have.
func CheckSettings(ctx context.Context, e *Edge, s SiteSettings) (out SettingsCheck) {
	view := e.live.Load()
	if view == nil {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	resolved := map[string][]netip.Addr{}
	proposed := settingsJudge{SiteSettings: s, resolved: resolved}
	running := settingsJudge{SiteSettings: SiteSettingsOf(e.cfg), resolved: resolved}
	for _, site := range needsOfSites(view) {
		causes := proposed.refusals(ctx, site)
		if causes == nil {
			continue
		}
		known := running.refusals(ctx, site)
		out.Worse = out.Worse || hasOthers(causes, known)
		out.Total++
		if len(out.Refused) < listedSites {
			out.Refused = append(out.Refused, SiteFailure{Host: site.host, Causes: causes})
		}
	}
	if hasOthers(proposed.addresses, running.addresses) {
		out.RunningOrigins = nodeproto.FormatRanges(running.Origins)
	}
	if hasOthers(proposed.directories, running.directories) {
		out.RunningFiles = strings.Join(running.Files, ",")
	}
	if proposed.addresses != nil {
		out.Origins = nodeproto.FormatRanges(s.Origins, proposed.addresses...)
	}
	if proposed.directories != nil {
		slices.Sort(proposed.directories)
		out.Files = strings.Join(slices.Concat(s.Files, slices.Compact(proposed.directories)), ",")
	}
	return out
}

// hasOthers reports whether list has an element that known lacks.
func hasOthers[T comparable](list, known []T) bool {
	return slices.ContainsFunc(list, func(v T) bool { return !slices.Contains(known, v) })
}

// settingsJudge collects what its settings lack.
type settingsJudge struct {
	SiteSettings
	resolved    map[string][]netip.Addr
	addresses   []netip.Addr
	directories []string
}

const httpsOff = "HTTPS is off on this node; set GUARDYN_HTTPS_LISTEN"

func (j *settingsJudge) refusals(ctx context.Context, site siteNeeds) (causes []string) {
	for _, origin := range site.origins {
		if !j.allowsOrigin(ctx, origin) {
			causes = append(causes, "origin "+origin+" is not allowed")
		}
	}
	for _, dir := range site.directories {
		if !j.allowsDirectory(dir) {
			causes = append(causes, "directory "+dir+" is not allowed")
		}
	}
	if site.https && !j.HTTPS {
		causes = append(causes, httpsOff)
	}
	return causes
}

func (j *settingsJudge) allowsDirectory(dir string) bool {
	allowed := slices.ContainsFunc(j.Files, func(root string) bool { return filename.Within(dir, root) })
	if !allowed {
		j.directories = append(j.directories, dir)
	}
	return allowed
}

// allowsOrigin is true for a name that does not resolve in time. The node reports that once it connects.
func (j *settingsJudge) allowsOrigin(ctx context.Context, origin string) bool {
	if socket, isSocket := filename.Socket(origin); isSocket {
		return j.allowsDirectory(path.Dir(socket))
	}
	host, _, _ := net.SplitHostPort(origin)
	addresses := j.resolve(ctx, host)
	isAllowed := func(a netip.Addr) bool { return originguard.Check(a, j.Origins) == nil }
	if len(addresses) == 0 || slices.ContainsFunc(addresses, isAllowed) {
		return true
	}
	j.addresses = append(j.addresses, addresses...)
	return false
}

func (j *settingsJudge) resolve(ctx context.Context, host string) []netip.Addr {
	if a, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{a}
	}
	if addresses, known := j.resolved[host]; known || ctx.Err() != nil {
		return addresses
	}
	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i, a := range addresses {
		addresses[i] = a.Unmap()
	}
	j.resolved[host] = addresses
	return addresses
}
