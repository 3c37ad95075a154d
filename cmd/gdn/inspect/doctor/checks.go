package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/internal/text/plural"
	"github.com/guardyn-edge/guardyn/protocol/evidence"
	"github.com/guardyn-edge/guardyn/protocol/problem"
	"github.com/guardyn-edge/guardyn/protocol/remedy"
	"github.com/guardyn-edge/guardyn/zone"
)

// listTimeout limits the wait for the nodes to run the zone's list of checks.
const listTimeout = 8 * time.Second

var errNoTimeForList = errors.New("the other steps left no time for them")

// runList has the nodes run the part of the zone's list that concerns name.
func (z *zoneRun) runList(ctx context.Context, name zone.Name) (*client.CheckList, error) {
	// The step problems comes later, and may wait for the nodes' reports.
	if left := Timeout - time.Since(z.began); left < listTimeout+reportPolls*reportInterval {
		return nil, errNoTimeForList
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	var q client.CheckQuery
	switch {
	case z.requested != nil:
		q.URL = z.requested.String()
	case name != z.zone:
		q.Host = name.String()
	}
	return z.API.RunChecks(ctx, z.zone.String(), q)
}

// addChecks adds the results of the zone's list.
func (z *zoneRun) addChecks(ctx context.Context, r *Report) {
	all, err := z.checks()
	if reason := whyNoList(all, err); reason != "" {
		s := Skipped.saying("the zone's checks did not run: %s", reason)
		s.Optional = len(z.settings.Checks) == 0 || z.requested != nil
		r.add("checks", s)
		return
	}
	steps := z.compareOrigins(filter(all.Items, isOfOneOrigin))
	if steps == nil { // otherwise the other results depend on the origin that each request happened to reach
		steps = z.judgeList(ctx, filter(all.Items, func(i client.CheckItem) bool { return !isOfOneOrigin(i) && !isOfGuard(i) && !r.explains(i) }))
	}
	for _, s := range steps[:min(len(steps), maxListed)] {
		r.add("checks", s)
	}
	if more := len(steps) - maxListed; more > 0 {
		r.add("checks", z.listChecks(Warning.saying("%s", plural.Count(more, "more check result")).fix("list them")))
	}
}

func isOfOneOrigin(i client.CheckItem) bool {
	return i.Source == evidence.SourceRequested && i.Name != ""
}

// compareOrigins names the origins at which the requested URL fails, if others serve it.
func (z *zoneRun) compareOrigins(items []client.CheckItem) []Step {
	failed := filter(items, func(i client.CheckItem) bool { return i.Result == evidence.ListFailed })
	passed := filter(items, func(i client.CheckItem) bool { return i.Result == evidence.ListPassed })
	if len(failed) == 0 || len(passed) == 0 {
		return nil
	}
	s := Warning.saying("the URL works at %d of %d origins, but these fail: %s", len(passed), len(items), showItems(failed))
	return []Step{s.fix("repair each such origin, or undo the change that added it").run("gdn history --zone %s", z.zone)}
}

// explains reports whether an item is a failing page for which the report has a cause already.
func (r *Report) explains(i client.CheckItem) bool {
	isPage := i.Source == evidence.SourceFrontPage || i.Source == evidence.SourceRequested
	return isPage && i.Failed > 0 && slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Host == i.Host && s.Status.WorseThan(Skipped) })
}

func whyNoList(all *client.CheckList, err error) string {
	switch {
	case isStatus(err, http.StatusForbidden):
		return "only an editor can have the nodes request a URL with its scripts and styles"
	case err != nil:
		return err.Error()
	}
	return all.Message
}

// judgeList returns a step for each fault, or else one that counts the results. Failed steps come first.
func (z *zoneRun) judgeList(ctx context.Context, items []client.CheckItem) (steps []Step) {
	failed := func(source client.CheckSource) []client.CheckItem {
		return filter(items, func(i client.CheckItem) bool { return i.Source == source && i.Result == evidence.ListFailed })
	}
	for _, item := range failed(evidence.SourceDeclared) {
		z.explained.Store(problem.Object{Kind: problem.Check, Name: item.Name}.String(), true)
		s := Failed.saying("check %s fails: %s", item.Name, showItem(item))
		steps = append(steps, s.by(remedy.EditSettings).
			fix("repair what it tests; if the check is out of date, replace it with gdn check add %s %s CHECK, or remove it", z.zone, item.Name).
			plainly("repair what it tests; if the check is out of date, correct or remove it"))
	}
	for _, assets := range groupBy(failed(evidence.SourceAsset), func(i client.CheckItem) string { return i.Page }) {
		s := Failed.saying("%s names scripts or styles that do not load: %s", assets[0].Page, showItems(assets))
		s = s.fix("deploy those files with the page, or build the application with the base path at which it is served")
		steps = append(steps, z.explainPHPAsset(ctx, s, assets[0]))
	}
	if pages := slices.Concat(failed(evidence.SourceFrontPage), failed(evidence.SourceRequested)); len(pages) > 0 {
		s := Warning.saying("the nodes' own requests fail: %s", showItems(pages))
		steps = append(steps, s.fix("check that every node reaches the origin, and run gdn doctor HOST from where it reaches them"))
	}
	// Pages are also removed or opened on purpose, so these prove no fault.
	if learned := failed(evidence.SourceLearned); len(learned) > 0 {
		s := Warning.saying("these used to work for clients: %s", showItems(learned))
		steps = append(steps, z.listChecks(s.optional().fix("unless that is intended, restore them; the list shows each result")))
	}
	notRun := filter(items, func(i client.CheckItem) bool { return i.Source == evidence.SourceDeclared && i.Ran == 0 })
	for _, item := range notRun {
		steps = append(steps, Skipped.saying("check %s did not run: %s", item.Name, item.Detail))
	}
	if len(steps) > 0 {
		return steps
	}
	passed := filter(items, func(i client.CheckItem) bool { return i.Result == evidence.ListPassed })
	switch {
	case len(items) == 0:
		return nil
	case len(passed) == 0:
		return []Step{Skipped.saying("no entry of the zone's list was run: %s", showItem(items[0])).optional()}
	}
	return []Step{OK.saying("%d of the %d on the zone's list passed, and none failed", len(passed), len(items))}
}

func (z *zoneRun) listChecks(s Step) Step { return s.run("gdn check list %s", z.zone) }

func showItem(i client.CheckItem) string {
	text := fmt.Sprintf("%s (%s)", i.Subject, i.Detail)
	if 0 < i.Failed && i.Failed < i.Ran {
		text += fmt.Sprintf(" on %d of %d nodes", i.Failed, i.Ran)
	}
	return text
}

func showItems(items []client.CheckItem) string {
	var texts []string
	for _, item := range items {
		texts = append(texts, showItem(item))
	}
	return list(texts, ", ")
}
