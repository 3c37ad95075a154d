package console

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console/diff"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console/form"
	"github.com/guardyn-edge/guardyn/snapshot/plan"
)

// Limits on one page of a plan. Its zones share the lines.
const (
	planZones = 20
	planLines = 600
	// maxChoices limits the unselected zones that the review page offers.
	maxChoices = 100
)

// planOptions selects the zones in the URL, or all of them. Invalid zones are held back and listed.
func (r *request) planOptions() client.PlanOptions {
	zones := slices.DeleteFunc(slices.Clone(r.query["zone"]), func(name string) bool { return name == "" })
	return client.PlanOptions{HoldBroken: true, Scope: pick(len(zones) > 0, &client.Scope{Zones: zones}, nil)}
}

// reviewedPlan returns the plan of the selected zones, with the content of those on this page.
func reviewedPlan(r *request, all *client.Plan) (p *client.Plan, err error) {
	o, size := r.planOptions(), len(all.Zones)
	if o.Scope != nil {
		size = len(o.Scope.Zones)
	} else if r.param("choose") != "" {
		return new(client.Plan), nil // every box was cleared
	}
	if p, o.Verbose = all, size <= planZones; size > 0 && (o.Verbose || o.Scope != nil) {
		p, err = r.api.Plan(r.ctx, o)
	}
	if err != nil || o.Verbose || len(p.Zones) == 0 {
		return p, err
	}
	// The hash was read first, so an edit between the two calls makes the publication fail.
	shown, _ := paginate(r, "start", p.Zones, planZones)
	o.Scope, o.Verbose = new(client.Scope), true
	for _, z := range shown {
		o.Scope.Zones = append(o.Scope.Zones, z.Name.String())
	}
	verbose, err := r.api.Plan(r.ctx, o)
	if err == nil {
		addContent(shown, verbose)
	}
	return p, err
}

// addContent copies the objects and editors of a verbose plan to the same zones of another.
func addContent(zones []plan.ZoneChange, verbose *client.Plan) {
	for _, v := range verbose.Zones {
		if i := slices.IndexFunc(zones, func(z plan.ZoneChange) bool { return z.ID == v.ID }); i >= 0 {
			zones[i].Objects, zones[i].EditedBy = v.Objects, v.EditedBy
		}
	}
}

func review(r *request) error {
	all, planErr := r.api.Plan(r.ctx, client.PlanOptions{HoldBroken: true})
	cluster, _, clusterErr := r.api.ClusterSettings(r.ctx)
	latest, err := r.api.Rollouts(r.ctx, client.PageOptions{Limit: 1})
	if err := cmp.Or(planErr, clusterErr, err); err != nil {
		return err
	}
	p, err := reviewedPlan(r, all)
	if err != nil {
		return err
	}
	in := client.ApplyRequest{HoldBroken: true, Scope: r.planOptions().Scope}
	f := form.New("publish", "Publish "+count(len(p.Zones), "zone"), form.Bind("message", "Message", &in.Message).Stretch().Example("Why this change is needed"))
	method := bindMethod(f, cluster)
	bindConsent(f, p, &in.AcceptDisruption)
	var result *client.ApplyResult
	if r.submitPlan(f, p.PlanHash, func() (err error) {
		in.ExpectedContentHash, in.Rollout = p.PlanHash, method()
		in.Queue = len(latest.Items) > 0 && latest.Items[0].Open || r.frozen()
		result, err = r.api.Apply(r.ctx, in)
		if e, ok := errors.AsType[*client.Error](err); ok && e.Code == "rollout_open" && !in.Queue {
			in.Queue = true // the rollout has only just started
			result, err = r.api.Apply(r.ctx, in)
		}
		return err
	}) {
		if in.Queue && result.Change != nil {
			return r.redirect(changeURL(result.Change.ID), "")
		}
		return r.published(result.Rollout, fmt.Sprintf("Version %d is live.", result.Version))
	}
	return r.page("Review and publish", reviewPage(r, all, p, f, latest.Items))
}

// aliasesAcrossWorkspaces returns the warnings that the page shows whatever is selected or pending.
func aliasesAcrossWorkspaces(all *client.Plan) []plan.Problem {
	return slices.DeleteFunc(slices.Clone(all.Warnings), func(p plan.Problem) bool { return p.Code != "alias_other_workspace" })
}

func bindConsent(f *form.Form, p *client.Plan, accept *bool) {
	if p.Disruptive {
		f.Section("", "", form.Bind("accept_disruption", "I accept that this can interrupt traffic", accept).Require())
	}
}

// submitPlan is like submit for a form that publishes the plan that reviewed identifies. If the user
// saw another plan, it keeps their input but withdraws their consent. publish must make the API
// expect the same plan.
func (r *request) submitPlan(f *form.Form, reviewed string, publish func() error) bool {
	f.Hidden = []any{"reviewed", reviewed}
	if r.posted(f.ID) && (r.PostForm.Get("reviewed") != reviewed || reviewed == "") {
		r.PostForm.Del("accept_disruption")
		r.PostForm.Del("accept_impact")
		f.Read(r.PostForm)
		r.failed = problem(http.StatusConflict, "The configuration changed while you were reviewing, so nothing was published. This is the new plan.")
		return false
	}
	return r.submit(f, publish)
}

func (r *request) published(rollout *client.Rollout, notice string) error {
	if rollout != nil {
		return r.redirect(link("/rollouts/"+rollout.ID), "")
	}
	return r.redirect(link("/history"), notice)
}

func replay(r *request) error {
	p, err := r.api.PlanImpact(r.ctx, r.planOptions())
	if err == nil && p.PlanHash != r.PostForm.Get("hash") {
		err = problem(http.StatusConflict, "The configuration has changed. Reload the page to review it.")
	}
	if err != nil {
		return r.render(http.StatusOK, replayFailed(r.explain(err)))
	}
	return r.render(http.StatusOK, impactView(cmp.Or(p.Impact, new(client.Impact))))
}

// coverageGaps lists what a replay has not seen.
func coverageGaps(i *client.Impact) (gaps []string) {
	var idle, optedOut []string
	for _, z := range i.Zones {
		if z.OptedOut {
			optedOut = append(optedOut, z.Zone)
		} else if z.Samples == 0 {
			idle = append(idle, z.Zone)
		}
	}
	return slices.DeleteFunc(append(missingNodes(i.Missing),
		pick(idle != nil, "No traffic seen: "+some(idle), ""),
		pick(optedOut != nil, "Opted out of replay: "+some(optedOut), ""),
		pick(len(i.Unreplayed) > 0, "Not reached in time: "+some(i.Unreplayed), ""),
		pick(i.Skipped > 0, "Not replayed in time: "+count(i.Skipped, "sample"), ""),
		pick(i.OmittedEffects > 0, "Not shown: "+count(i.OmittedEffects, "effect"), ""),
	), func(s string) bool { return s == "" })
}

func missingNodes(missing []client.MissingNode) (lines []string) {
	byReason := map[string][]string{}
	for _, m := range missing {
		byReason[m.Reason] = append(byReason[m.Reason], m.Node)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		lines = append(lines, some(byReason[reason])+": "+reason)
	}
	return lines
}

// disruptions lists why a change to a zone needs consent.
func disruptions(z plan.ZoneChange) (reasons []string) {
	if z.Undone != "" {
		reasons = append(reasons, "This repeats a change that was "+strings.ToLower(label(z.Undone))+".")
	}
	if z.Warning != "" {
		reasons = append(reasons, z.Warning)
	}
	for _, l := range z.Lines {
		if l.Disruptive {
			reasons = append(reasons, l.Kind+": "+l.Text)
		}
	}
	return reasons
}

// zoneLines returns one page of a zone's diff, or of its summary if the plan has no content for it.
func zoneLines(r *request, z plan.ZoneChange, size int) (lines []diff.Line, _ paging) {
	key := "line-" + z.Name.String()
	if len(z.Objects) > 0 {
		return objectLines(r, key, z.Objects, size)
	}
	shown, pages := paginate(r, key, z.Lines, size)
	for _, l := range shown {
		lines = append(lines, diff.Line{Kind: diff.Context, Text: excerpt(l.Kind + ": " + l.Text)})
	}
	return lines, pages
}

// objectLines returns one page of a diff, without formatting the later pages.
func objectLines(r *request, key string, objects []plan.ObjectChange, size int) ([]diff.Line, paging) {
	lines, p := paginate(r, key, diff.Objects(objects, r.intParam(key)+size), size)
	p.summary = "Lines " + number(p.start+1) + "–" + number(p.start+len(lines)) + " · " + count(len(objects), "change") + " in total"
	return lines, p
}

func heldProblems(p *client.Plan) (all []plan.Problem) {
	for _, z := range p.Held {
		all = append(all, z.Problems...)
	}
	return all
}
