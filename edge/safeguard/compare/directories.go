package compare

import (
	"context"
	"errors"
	"slices"

	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/balancer"
)

// checkDirectories reports the directories that a change adds and this node cannot serve. It contacts
// no server, so it needs no budget and covers new zones too. It also warns of mistakes in the others.
func checkDirectories(ctx context.Context, change traffic.Change, recorder *traffic.Recorder) (_ *evidence.Impact, usable bool) {
	if change.After == nil {
		return &evidence.Impact{}, true
	}
	var live *zone.Zone
	if change.Before != nil {
		live = change.Before.Config
	}
	var effects, warnings []evidence.ImpactEffect
	report := func(d balancer.Directory, mistakes []string, err error) {
		for _, text := range mistakes {
			warnings = append(warnings, evidence.ImpactEffect{
				Kind: evidence.KindWarning, Cause: evidence.CauseFiles, Zone: change.Name(), Name: d.Host.String(),
				Before: "requests for " + d.Prefix + "/", After: text,
			})
		}
		if err == nil || errors.Is(err, traffic.ErrNotSent) {
			return
		}
		effects = append(effects, evidence.ImpactEffect{
			ID:   evidence.EffectID(harmConnect, change.Name(), d.Host.String(), d.Prefix, d.Directory, d.Fallback),
			Kind: evidence.KindDirectory, Zone: change.Name(), Name: d.Host.String(), Harmful: true,
			Before: "requests for " + d.Prefix + "/", After: err.Error() + remedy(problem.OfDirectory(err)),
		})
	}
	knownDirectories, knownApplications := balancer.Directories(live), balancer.Applications(live)
	for _, d := range balancer.Directories(change.After.Config) {
		if !slices.ContainsFunc(knownDirectories, d.Equal) {
			mistakes, err := traffic.CheckFiles(ctx, recorder, change.After, d.Files)
			report(d, mistakes, err)
		}
	}
	for _, a := range balancer.Applications(change.After.Config) {
		if !slices.ContainsFunc(knownApplications, a.Equal) {
			mistakes, err := traffic.CheckPHP(ctx, recorder, change.After, a.PHP)
			if len(mistakes) > 0 {
				known := liveMistakes(ctx, recorder, change, knownApplications, a)
				mistakes = slices.DeleteFunc(mistakes, func(text string) bool { return slices.Contains(known, text) })
			}
			report(a.Directory(), mistakes, err)
		}
	}
	if effects == nil {
		return &evidence.Impact{Effects: warnings}, true
	}
	// The zone's backends are not compared, so overriding these effects must not publish it untried.
	coverage := evidence.ZoneCoverage{Zone: change.Name(), NeedsTrial: mayChangeForwarding(change)}
	return &evidence.Impact{Effects: effects, Zones: []evidence.ZoneCoverage{coverage}}, false
}

// liveMistakes returns the warnings about the application that next replaces. A release or a longer list
// does not repeat them.
func liveMistakes(ctx context.Context, recorder *traffic.Recorder, change traffic.Change, live []balancer.Application, next balancer.Application) []string {
	at := slices.IndexFunc(live, func(a balancer.Application) bool { return a.Host == next.Host && a.Prefix == next.Prefix })
	if at < 0 {
		return nil
	}
	mistakes, _ := traffic.CheckPHP(ctx, recorder, change.Before, live[at].PHP) // if its root is gone, every warning is new
	return mistakes
}

func remedy(code problem.Code) string {
	switch code {
	case problem.NotAllowed:
		return " (see --allow-origins, or allowedOrigins in the Helm chart)"
	case problem.DirectoryNotAllowed, problem.SocketNotAllowed:
		return " (see --allow-files)"
	case problem.DirectoryNotGranted, problem.SocketNotGranted:
		return " (see gdn origin-grant)"
	}
	return ""
}
