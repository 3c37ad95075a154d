package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/result"
	"github.com/guardyn-edge/guardyn/internal/sys/network"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
	"github.com/guardyn-edge/guardyn/zone"
)

// maxScannedRecords limits the records that are searched for proxied names without a load balancer.
const maxScannedRecords = 5000

// zoneRun is the state of one run for a zone or for a host in it.
type zoneRun struct {
	*Checker
	began    time.Time
	zone     zone.Name
	zoneID   string
	state    client.ZoneState // set by checkPublished
	expect   string           // the flag that limits an apply to the edits that checkPublished has found
	operator bool
	rights   remedy.Rights
	nodes    *client.ZoneEndpoints
	settings *zone.Settings
	pending  []plan.ObjectChange
	resolver *resolver
	// requested is the only URL to check, if the caller gave one.
	requested *url.URL
	// checks and counts ask the control plane when they are first called.
	checks func() (*client.CheckList, error)
	counts func() (*client.RequestCounts, error)
	// private is why public DNS is not consulted, if it is not.
	private string
	// delegated is set if resolvers query the nodes for the zone, and elsewhere if they do not.
	// Neither is set if that is unknown.
	delegated, elsewhere bool
	// simulating serialises rule tests, which the API limits for each user.
	simulating sync.Mutex
	simulated  map[string]*client.RuleTestResult // by URL
	// served caches the results of host.serves by name.
	served sync.Map
	// explained has the runtime problems, or their objects, that a host's step already covers.
	explained sync.Map
	// responded holds the hosts whose request did not fail.
	responded sync.Map
}

// Name checks a zone with up to MaxSites of its sites, or one site with its other names.
func (c *Checker) Name(ctx context.Context, name zone.Name) (*Report, error) {
	return c.run(ctx, name, nil)
}

// URL checks one page of a site, whose name is the host of u. It ignores the port.
func (c *Checker) URL(ctx context.Context, name zone.Name, u *url.URL) (*Report, error) {
	page := &url.URL{Scheme: u.Scheme, Host: name.String(), Path: cmp.Or(u.Path, "/"), RawPath: u.RawPath, RawQuery: u.RawQuery}
	return c.run(ctx, name, page)
}

func (c *Checker) run(ctx context.Context, name zone.Name, requested *url.URL) (*Report, error) {
	ctx, cancel := context.WithTimeout(network.NewContext(ctx, c.Network), Timeout)
	defer cancel()
	z, err := c.locate(ctx, name)
	if err != nil {
		return c.explain(ctx, err)
	}
	report := new(Report)
	if z == nil {
		report.add("published", Failed.saying("%s is in no zone that this token can read", name).
			fix("check the name and the token's workspace, or add the site with its origin's URL").run("gdn site add %s --origin URL --now", quote(name)))
		return report, nil
	}
	report.Zone, z.requested = z.zone.String(), requested
	z.checks = sync.OnceValues(func() (*client.CheckList, error) { return z.runList(ctx, name) })
	z.counts = sync.OnceValues(func() (*client.RequestCounts, error) { return c.API.RequestCounts(ctx, report.Zone) })
	names, more, err := z.namesFor(ctx, name)
	if err != nil {
		return c.explain(ctx, err)
	}
	if step, failed := z.checkOwnership(ctx); failed {
		report.add("ownership", step)
		return report, nil
	}
	report.add("published", z.checkPublished(ctx))
	report.add("delegation", z.public(func() Step { return z.checkDelegation(ctx, len(names) == 0) }))
	report.add("dnssec", z.public(func() Step { return z.checkDNSSEC(ctx) }))

	hosts := make([]Report, len(names))
	var running sync.WaitGroup
	for i, name := range names {
		running.Go(func() { hosts[i] = z.checkHost(ctx, name) })
	}
	running.Wait()
	for i, h := range hosts {
		for _, s := range h.Steps {
			s.Host = names[i].String()
			report.Steps = append(report.Steps, s)
		}
	}
	if more {
		report.add("sites", Skipped.saying("only the first %d sites were checked; run gdn doctor HOST for another", MaxSites))
	}
	z.addMail(ctx, report, name)
	z.addAuth(ctx, report, name)
	z.addChecks(ctx, report)
	if z.addProblems(ctx, report, name); ctx.Err() != nil {
		report.add("time", Failed.saying("the checks did not finish within %s", Timeout).fix("check one host at a time, or use another resolver"))
	}
	return report, nil
}

// locate reads the closest zone that contains name. It returns nil if there is none.
func (c *Checker) locate(ctx context.Context, name zone.Name) (*zoneRun, error) {
	me, err := c.API.Whoami(ctx)
	if err != nil {
		return nil, err
	}
	z := &zoneRun{Checker: c, began: time.Now(), operator: me.Operator, simulated: map[string]*client.RuleTestResult{}}
	publishesAsAdmin := me.AdminPublish && me.Role == "admin" && me.Scope == nil
	z.rights = remedy.Rights{Publish: me.Operator || publishesAsAdmin, AdminsPublish: me.AdminPublish, Review: me.RequireReview}
	for z.zone = name; ; z.zone = z.zone.Parent() {
		if z.zone.IsZero() {
			return nil, nil
		}
		saved, err := c.API.Zone(ctx, z.zone.String())
		if ok, err := found(err); err != nil {
			return nil, err
		} else if ok {
			z.zoneID = saved.ID
			break
		}
	}
	ref := z.zone.String()
	if z.nodes, err = c.API.ZoneEndpoints(ctx, ref); err != nil {
		return nil, err
	}
	if z.settings, _, err = c.API.Settings(ctx, ref); err != nil {
		return nil, err
	}
	pending, err := c.API.PendingChanges(ctx, ref)
	if err != nil {
		return nil, err
	}
	z.pending, z.resolver = pending.Objects, newResolver(c.Resolvers, z.conceals())
	if len(c.Resolvers) == 0 {
		z.private = whyPrivate(z.zone, z.nodes)
	}
	return z, nil
}

func (z *zoneRun) conceals() bool { return z.Remote && !z.operator }

// whyPrivate returns the reason to skip the checks of public DNS, such as nodes that listen only on
// loopback. It returns "" if the checks should run.
func whyPrivate(name zone.Name, nodes *client.ZoneEndpoints) string {
	switch {
	case nodes.Nodes == 0:
		return "no node is connected"
	case isLocalhost(name.String()):
		return "names below localhost are not in DNS"
	case nodes.LoopbackOnly:
		return "the nodes have no public address, so public DNS was not queried"
	}
	return ""
}

// public runs a check that queries the resolver, unless the fleet is only for local use.
func (z *zoneRun) public(check func() Step) Step {
	if z.private != "" {
		s := Skipped.saying("%s", z.private)
		s.Optional = isLocalhost(z.zone.String()) // browsers resolve these names themselves
		return s
	}
	return check()
}

// namesFor returns the first names to check for a zone or a host. A site's own names come first.
func (z *zoneRun) namesFor(ctx context.Context, name zone.Name) (names []zone.Name, more bool, err error) {
	if z.requested != nil {
		return []zone.Name{name}, false, nil
	}
	site, err := z.API.Site(ctx, name.String())
	isSite, err := found(err)
	if err != nil {
		return nil, false, err
	}
	if isSite || name != z.zone {
		names = append(names, name)
	}
	if isSite {
		names = appendNames(names, site.Config.RedirectFrom...)
	}
	if name == z.zone {
		return z.appendSites(ctx, names)
	}
	return names[:min(len(names), MaxSites)], len(names) > MaxSites, nil
}

// appendNames appends the hosts that names lacks.
func appendNames(names []zone.Name, hosts ...string) []zone.Name {
	for _, host := range hosts {
		if name, err := zone.ParseName(host); err == nil && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// appendSites appends the first hosts that have a load balancer or a proxied record.
func (z *zoneRun) appendSites(ctx context.Context, names []zone.Name) (_ []zone.Name, more bool, err error) {
	balancers, err := z.API.LoadBalancers(ctx, z.zone.String(), client.PageOptions{Limit: MaxSites + 1})
	if err != nil {
		return nil, false, err
	}
	for _, b := range balancers.Items {
		if !b.Value.DNSOnly {
			names = appendNames(names, b.Name)
		}
		for _, other := range b.Value.RedirectFrom {
			names = appendNames(names, other.String())
		}
	}
	scanned := 0
	var links []client.Record
	for r, err := range client.All(ctx, func(ctx context.Context, o client.PageOptions) (*client.Page[client.Record], error) {
		return z.API.Records(ctx, z.zone.String(), client.RecordFilter{}, o)
	}) {
		if err != nil {
			return nil, false, err
		}
		if r.Proxied {
			names = appendNames(names, r.Name)
		} else if r.Type == "CNAME" || r.Type == "ALIAS" {
			links = append(links, r)
		}
		if scanned++; len(names) > MaxSites || scanned > maxScannedRecords {
			return names[:min(len(names), MaxSites)], true, nil
		}
	}
	// A name that points at a site leads to the nodes too.
	for _, r := range links {
		target, _ := zone.ParseName(r.Content)
		if slices.Contains(names, target) && !strings.Contains("."+r.Name, "._") {
			names = appendNames(names, r.Name)
		}
	}
	return names[:min(len(names), MaxSites)], len(names) > MaxSites, nil
}

// nowFlag returns what makes an edit publish itself, or "" if the reader can only save it.
func (z *zoneRun) nowFlag() string {
	if z.rights.Review || z.rights.Performer(remedy.Publish) != "" {
		return ""
	}
	return " --now"
}

// publish completes a fix whose last command is an edit. Without a command, the edits are saved already.
func (z *zoneRun) publish(s Step) Step {
	s = s.by(remedy.Publish)
	if last := len(s.Commands) - 1; last >= 0 && z.nowFlag() != "" {
		s.Commands = slices.Clone(s.Commands)
		s.Commands[last] += z.nowFlag()
		return s
	}
	performer := z.rights.Performer(remedy.Publish)
	if performer == "" && len(s.Commands) == 0 && z.expect != "" {
		return s.run("gdn apply --zone %s --safe %s", z.zone, z.expect)
	}
	if performer == "" {
		return s.run("gdn apply --zone %s --safe", z.zone)
	}
	_, plain := s.Plain()
	return s.fix("%s; %s publishes with gdn apply --zone %s --safe", s.Fix, performer, z.zone).plainly("%s", plain)
}

// withDiscard adds the fix for saved edits that cannot be published.
func withDiscard(s Step, state client.ZoneState) Step {
	if command := describe.DiscardCommand(state); command != "" {
		return s.fix("correct the saved edits, or discard them").by(remedy.Discard).run("%s", command)
	}
	// A discard of the whole zone would drop unrelated edits, and the cause may be a server's setting.
	return s.fix("correct the saved edit or the setting that this problem names")
}

func (z *zoneRun) checkPublished(ctx context.Context) Step {
	status, err := z.API.ZoneStatus(ctx, z.zone.String())
	if err != nil {
		return unchecked(err)
	}
	i := slices.IndexFunc(status.Zones.Items, func(s client.ZoneState) bool { return !s.Deleted })
	if i < 0 {
		return Skipped.saying("the control plane does not report the zone's state")
	}
	state, d := status.Zones.Items[i], status.Delivery
	z.state = state
	if state.State != "live" {
		z.expect = describe.ExpectSaved(ctx, z.API, z.zone.String())
	}
	served := fmt.Sprintf("%d of %s", d.Serving, plural.Count(d.Nodes, "node"))
	refusal := slices.IndexFunc(state.Warnings, func(w client.Problem) bool { return w.Code == string(problem.ImpactHarmful) })
	switch {
	case state.State == "held" && z.Server.refusesSiteOf(state.Name):
		return Failed.saying("the zone is held: %s", messages(state.Problems)).fix("%s", z.Server.Allow)
	case state.State != "live" && state.State != "pending":
		return withDiscard(Failed.saying("the zone is %s: %s", strings.ReplaceAll(state.State, "_", " "), messages(state.Problems)), state)
	case d.Nodes == 0:
		return z.askOperator(Failed.saying("no node is connected"), "start a node")
	case status.NotServed != nil && slices.ContainsFunc(status.NotServed.Problems, isHeldBehind):
		// Published protections may be missing, which matters more than any waiting edit.
		return Warning.saying("%s", messages(status.NotServed.Problems)).fix("publish a repair, and have an operator run gdn node release on each held node")
	case state.Progress != nil && state.Progress.State == "queued" && state.Progress.Reason != nil:
		return Warning.saying("a change is waiting: %s", state.Progress.Reason.Message).fix("check the queue").by(remedy.ShowChanges).run("gdn change list --open")
	case state.Progress != nil && state.Progress.State != "review":
		return Warning.saying("saved edits are being published").fix("wait, and follow their progress").by(remedy.ShowChanges).run("gdn status")
	case state.State == "pending" && refusal >= 0:
		return withDiscard(Warning.saying("%s", cmp.Or(state.Warnings[refusal].Cause, state.Warnings[refusal].Message)), state)
	case state.State == "pending":
		return z.publish(Warning.saying("the zone has saved edits that are not published").fix("publish them"))
	case status.NotServed != nil:
		return z.askOperator(Warning.saying("%s", messages(status.NotServed.Problems)), "check the nodes")
	case d.Serving < d.Nodes:
		return z.askOperator(Warning.saying("the zone is published, but only %s serve it", served), "check the nodes")
	case d.Absent != nil:
		return z.askOperator(Warning.saying("everything saved is published on %s, but %s", served, result.AbsenceText(d.Absent)), "check the nodes")
	}
	return OK.saying("everything saved is published on %s", served)
}

func isHeldBehind(p client.Problem) bool { return p.Code == string(problem.HeldBehind) }

// askOperator sets the fix for a fault of the installation.
func (z *zoneRun) askOperator(s Step, task string) Step {
	if z.operator {
		return s.fix("%s", task).by(remedy.ShowNodes).run("gdn doctor")
	}
	return s.fix("ask an operator to %s", task)
}
