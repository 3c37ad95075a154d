package compare

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/guardyn-edge/guardyn/edge/decision"
	"github.com/guardyn-edge/guardyn/edge/safeguard/replay"
	"github.com/guardyn-edge/guardyn/edge/safeguard/runner"
	"github.com/guardyn-edge/guardyn/edge/safeguard/traffic"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/guards"
)

// This file tests authentication with a stranger's request: the edited guards for a change, and all of
// them for a zone's list. A new guard that admits the stranger only causes a warning, because a service may
// leave a path public on purpose. The failure is harmful if the live version refuses the same request.

// guardCase is a guard that the change adds or edits.
type guardCase struct {
	runner.GuardProbe
	seen   string
	result runner.Result
	// seenLive is how the live version refuses the stranger. It is tested only after a failure.
	seenLive string
	// admittedLive means that the guard exists in the live version, and admits the stranger there too.
	admittedLive bool
}

// liveConfig returns the zone before the change, or nil if it is new.
func (p *plan) liveConfig() *zone.Zone {
	if was := p.change.Before; was != nil && was.Config.ID == p.change.After.Config.ID {
		return was.Config
	}
	return nil
}

// addGuards adds the edited guards. The control plane reports those for which there is no time.
func (p *plan) addGuards(ctx context.Context) {
	z := p.change.After
	edited := guards.Edited(p.liveConfig(), z.Config)
	if len(edited) == 0 {
		return
	}
	hosts := hostsOf(p.After, z)
	for _, g := range edited {
		if ctx.Err() != nil {
			return
		}
		if isServed(g, hosts) {
			p.guards = append(p.guards, &guardCase{GuardProbe: runner.ProbeFor(z, g, hosts, anonymousClient)})
		}
	}
}

// isServed is false for a site whose name a child zone has taken. That zone may be another workspace's.
func isServed(g guards.Guard, hosts []string) bool {
	return g.Host == "" || slices.Contains(hosts, g.Host)
}

func (p *plan) asksServices() bool {
	return slices.ContainsFunc(p.guards, func(c *guardCase) bool { return c.AsksService })
}

// serviceFailed reports whether a guard with its service in a pool has a warning.
func (p *plan) serviceFailed(pool string) bool {
	return slices.ContainsFunc(p.guards, func(c *guardCase) bool { return c.Guard.Auth.Pool == pool && c.result.Failure != nil })
}

// testGuards runs the probes of passwords, and those of services as far as the plan may contact them.
func (p *plan) testGuards(ctx context.Context) {
	var running errgroup.Group
	running.SetLimit(concurrentURLs)
	asked := 0
	for _, c := range p.guards {
		switch {
		case !c.AsksService:
		case p.change.After.Config.Settings.NoCompare:
			c.result.NotRun = string(gapOptedOut)
			continue
		case !p.mayContact:
			continue // another node has the budget
		case asked == maxZoneURLs:
			c.result.NotRun = string(gapLimit)
			continue
		default:
			asked++
		}
		running.Go(func() error {
			c.seen, c.result = c.Run(ctx, p.recorder, p.After)
			p.testLiveGuard(ctx, c)
			return nil
		})
	}
	_ = running.Wait() // no task returns an error
}

// testLiveGuard sets c.seenLive and c.admittedLive if the new guard admits the stranger, or its
// service fails.
func (p *plan) testLiveGuard(ctx context.Context, c *guardCase) {
	mayHarm := errors.Is(c.result.Failure, runner.ErrAdmitted) || errors.Is(c.result.Failure, runner.ErrServiceFailed)
	if !mayHarm || p.liveConfig() == nil {
		return
	}
	live, guarded := c.In(p.change.Before)
	if !guarded {
		return
	}
	seen, result := live.Run(ctx, p.recorder, p.Before)
	c.seenLive = seen
	if errors.Is(result.Failure, runner.ErrAdmitted) {
		c.admittedLive = slices.ContainsFunc(guards.Of(p.liveConfig()), c.Guard.HasScopeOf)
	}
}

// guardHarm returns the effect of a guard that works in the live version, and fails in the new one.
func (p *plan) guardHarm(c *guardCase) evidence.ImpactEffect {
	site := decision.SiteName(p.change.After.Config, c.Request.Host)
	// Consent covers one service for one guard.
	cause := c.Guard.Name() + " " + c.Guard.Auth.Path
	for _, server := range poolEndpoints(p.change.After, c.Guard.Auth.Pool) {
		cause += " " + server.text
	}
	if errors.Is(c.result.Failure, runner.ErrServiceFailed) {
		e := p.effect(site, &harm{harmConnect, c.seenLive, c.result.Failure.Error()}, cause)
		e.Cause = evidence.CauseNoOrigin
		return e
	}
	e := p.effect(site, &harm{harmExposure, c.seenLive, servedToAnyone}, cause)
	e.Kind, e.Example = evidence.KindExposure, replay.Example(&c.Request)
	return e
}

// addGuardResults adds a warning for each failed guard, and returns the coverage of every guard.
func (p *plan) addGuardResults(all findings) (coverage []evidence.EditCoverage) {
	for _, c := range p.guards {
		item := evidence.EditCoverage{Kind: evidence.CoverageAuth, Name: c.Guard.Name(), Total: 1}
		switch {
		case c.result.Failure != nil:
			item.Checked = 1
			all.add(p.guardWarning(c))
			if c.seenLive != "" {
				all.add(p.guardHarm(c))
			}
		case c.seen != "":
			item.Checked, item.Reason = 1, c.seen
		case c.result.NotRun != "":
			item.Reason = c.result.NotRun
		default:
			continue
		}
		coverage = append(coverage, item)
	}
	return coverage
}

func (p *plan) guardWarning(c *guardCase) evidence.ImpactEffect {
	where := strings.TrimPrefix(c.Guard.Name(), c.Guard.Host)
	text := where + ": " + c.result.Failure.Error()
	site := decision.SiteName(p.change.After.Config, c.Request.Host)
	e := p.effect(site, &harm{harmExposure, evidence.CauseAuth, text}, text)
	e.Kind, e.Cause = evidence.KindWarning, evidence.CauseAuth
	e.Harmful = false
	if errors.Is(c.result.Failure, runner.ErrAdmitted) && !c.admittedLive {
		e.Code, e.Example = evidence.CodeStrangerAdmitted, replay.Example(&c.Request)
	}
	return e
}

// addGuards adds an entry for each guard of the zone, or for those of one host if only is not empty.
func (l *listing) addGuards(ctx context.Context, recorder *traffic.Recorder, only string) {
	hosts := hostsOf(l.View, l.zone)
	all := slices.DeleteFunc(guards.Of(l.zone.Config), func(g guards.Guard) bool { return !isServed(g, hosts) })
	if only != "" {
		if l.View.Host(only) != l.zone {
			return
		}
		site := decision.SiteOf(l.zone, only)
		all = slices.DeleteFunc(all, func(g guards.Guard) bool { return g.Host != "" && (site == nil || g.Host != site.Host) })
		hosts = []string{only}
	}
	for _, g := range all {
		if ctx.Err() != nil {
			return
		}
		probe := runner.ProbeFor(l.zone, g, hosts, anonymousClient)
		isForOtherHosts := only != "" && g.Host == "" && probe.Unreached != ""
		if isForOtherHosts {
			continue
		}
		e := &listed{remote: probe.AsksService}
		e.ListEntry = evidence.ListEntry{Source: evidence.SourceAuth, Subject: g.Name(), Closed: true}
		e.Host = cmp.Or(only, g.Host, probe.Request.Host)
		e.run = func(ctx context.Context) (result runner.Result) {
			e.Detail, result = probe.Run(ctx, recorder, l.View)
			return result
		}
		l.entries = append(l.entries, e)
	}
}
