package console

import (
	"slices"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	declared "github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
)

// This file selects what does not work, so that a page can lead with one cause and one action.

// failures holds the causes for which published objects fail, most urgent first.
type failures struct {
	causes  []describe.Finding
	omitted int // further ones
	nodes   int // that are connected
}

// maxListedProblems limits the failures above a page.
const maxListedProblems = 10

func failuresAmong(all []describe.Finding, list *client.RuntimeProblems) failures {
	all = slices.DeleteFunc(all, func(f describe.Finding) bool { return f.Severity != declared.Failing })
	found := failures{causes: first(all, maxListedProblems)}
	found.omitted = len(all) - len(found.causes)
	if list != nil {
		found.omitted += list.Omitted
		found.nodes = list.Nodes
	}
	return found
}

// workspaceFailures returns the failures among the runtime problems of several zones.
func workspaceFailures(list *client.RuntimeProblems) failures {
	var all []describe.Finding
	for _, p := range list.Items {
		all = append(all, describe.RuntimeFinding(p))
	}
	return failuresAmong(all, list)
}

func (z zoneStatus) runtimeProblems() []client.RuntimeProblem {
	if z.runtime == nil {
		return nil
	}
	return z.runtime.Items
}

func (z zoneStatus) failures() failures {
	published := z.ZoneState
	published.Problems = nil // those of the saved zone have their own banner
	return failuresAmong(describe.Findings(published, z.runtimeProblems()), z.runtime)
}

// otherWarnings returns the warnings that are neither failures nor their consequences.
func (z zoneStatus) otherWarnings() []client.Problem {
	return slices.DeleteFunc(slices.Clone(z.Warnings), func(w client.Problem) bool {
		isExplained := slices.ContainsFunc(z.runtimeProblems(), func(p client.RuntimeProblem) bool { return describe.Explains(&p, w) })
		return isExplained || describe.FindingOf(w).Severity == declared.Failing
	})
}

// runtimeWarnings returns the runtime problems that do not make the zone fail.
func (r *request) runtimeWarnings(z zoneStatus) (found []finding) {
	if z.runtime == nil {
		return nil
	}
	for _, p := range slices.Concat(z.runtime.Items, z.runtime.Limits) {
		if f := describe.RuntimeFinding(p); f.Severity != declared.Failing {
			found = append(found, finding{Capitalize(f.Summary) + "; " + f.Fix.Text, actionOf(f), f.Zone, ""})
		}
	}
	return found
}

func actionOf(f describe.Finding) remedy.Action { return remedy.Action(f.Fix.Action) }

// fixURL is like actionURL, but leads to the site or change itself that the fix acts on.
func (r *request) fixURL(f describe.Finding) string {
	if f.Fix.Change() != "" {
		return f.Fix.Link
	}
	to := r.actionURL(actionOf(f), f.Zone)
	hasOneHost := f.Runtime != nil && len(f.Runtime.Hosts) == 1
	if to != "" && actionOf(f) == remedy.EditSite && hasOneHost && f.Zone == r.zone {
		return r.zoneURL("/sites/edit", "host", f.Runtime.Hosts[0])
	}
	return to
}

// suspect returns the change that the fix of f would undo, or nil if there is none or it cannot be read.
func (r *request) suspect(f describe.Finding) *client.TimelineEntry {
	if f.Fix.Change() == "" {
		return nil
	}
	page, err := r.api.Timeline(r.ctx, client.TimelineOptions{Zone: f.Zone, Entry: f.Fix.Change()})
	if err != nil || len(page.Items) == 0 {
		return nil
	}
	return &page.Items[0]
}
