package console

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/controlplane/model"
)

// zoneHistory shows the timeline of a zone.
func zoneHistory(r *request) error {
	page, err := r.api.Timeline(r.ctx, client.TimelineOptions{Zone: r.historyZone(), Runs: true, PageOptions: r.pageOptions()})
	if err != nil && r.zone == "" {
		page, r.failed = new(client.Page[client.TimelineEntry]), r.explain(err)
	} else if err != nil {
		return err
	}
	var unpublished []uint64
	for _, e := range page.Items {
		if e.Version != 0 && !wasPublished(&e) {
			unpublished = append(unpublished, e.Version)
		}
	}
	rollouts, err := r.rolloutsOf(unpublished)
	if err != nil {
		return err
	}
	return r.page("History", timelinePage(r, page, rollouts, r.filteredZoneOwners()))
}

// rolloutsOf tells an operator what became of versions that were never activated, as far as the latest
// page of rollouts covers them.
func (r *request) rolloutsOf(versions []uint64) (map[uint64]*client.Rollout, error) {
	if !r.can(operator) || len(versions) == 0 {
		return nil, nil
	}
	page, err := r.api.Rollouts(r.ctx, client.PageOptions{Limit: model.MaxPage})
	if err != nil {
		return nil, err
	}
	shown := slices.DeleteFunc(page.Items, func(ro client.Rollout) bool { return !slices.Contains(versions, ro.Version) })
	labelRemovedNodesInReasons(r, shown)
	newest := map[uint64]*client.Rollout{}
	for _, ro := range slices.Backward(shown) {
		newest[ro.Version] = &ro
	}
	return newest, nil
}

// entry returns the timeline entry in the path, with its diff. The query names the zone of an entry that
// is not a change.
func (r *request) entry() (*client.TimelineEntry, error) {
	page, err := r.api.Timeline(r.ctx, client.TimelineOptions{Zone: r.param("zone"), Entry: r.PathValue("change")})
	if isStatus(err, http.StatusUnprocessableEntity) { // the query names no zone
		return nil, errNoPage
	}
	if err != nil {
		return nil, err
	}
	e := &page.Items[0]
	// Only the change itself has the edits that stand in for a missing diff.
	if e.Change != nil && len(e.Diff) == 0 {
		e.Change, err = r.api.Change(r.ctx, e.ID)
	}
	return e, err
}

// entryURL returns the page of an entry that the request has read, or a page below it.
func (r *request) entryURL(e *client.TimelineEntry, below string) string {
	return link("/changes/"+url.PathEscape(e.ID)+below, "zone", pick(e.Change == nil, r.historyZone(), ""))
}

// entryZones returns the zones of an entry that the request has read.
func (r *request) entryZones(e *client.TimelineEntry) []string {
	if e.Change != nil {
		return e.Change.Zones
	}
	return []string{r.historyZone()}
}

// timelineURL returns the timeline of a zone of an entry. An operator's zone tabs cover only their own
// workspace.
func (r *request) timelineURL(e *client.TimelineEntry, zone string) string {
	own := e.Change != nil && r.can(viewer) && e.Change.Workspace == r.user.WorkspaceName
	return pick(r.can(operator) && !own, link("/history", "zone", zone), zoneURL(zone, "/history"))
}

func (r *request) entryTitle(e *client.TimelineEntry) string {
	switch {
	case e.Change != nil:
		return changeTitle(e.Change)
	case e.Source == "rollback":
		return fmt.Sprintf("Rollback from version %d to %d", e.Previous, e.Version)
	}
	return fmt.Sprintf("Version %d of %s", e.Version, r.historyZone())
}

func wasPublished(e *client.TimelineEntry) bool {
	return e.State == client.ChangePublished || e.State == client.ChangeServed
}

func awaitsOutcome(e client.TimelineEntry) bool {
	return e.State == client.ChangeQueued || e.State == client.ChangeOnTrial
}

// isUnfinished reports whether the state of an entry can change without a request.
func isUnfinished(e client.TimelineEntry) bool {
	if e.Change != nil {
		return !e.Change.Done() || e.Change.Unsettled
	}
	return awaitsOutcome(e)
}

// entryFacts returns the start of the line below an entry's summary, which ends with its time.
func entryFacts(e *client.TimelineEntry) string {
	facts := slices.DeleteFunc([]string{
		pick(e.Version != 0 && e.Source != "rollback", fmt.Sprint("Version ", e.Version), ""),
		pick(e.Undoes != 0, fmt.Sprint("Undo of version ", e.Undoes), ""),
		pick(e.Restores != 0 && e.Undoes == 0, fmt.Sprint("Rolled back to version ", e.Restores), ""),
		pick(e.Change != nil && e.Change.Reverts != "", "Undo of an earlier change", ""),
		pick(describe.HasOtherEditors(e), "Edited by "+some(e.Editors)+", published by ", "") + e.Author,
	}, func(fact string) bool { return fact == "" })
	return strings.Join(append(facts, ""), " · ")
}

// comparedVersions suggests the two newest versions of a timeline for a comparison.
func comparedVersions(entries []client.TimelineEntry) (from, to string) {
	for _, e := range entries {
		if e.Previous != 0 {
			return fmt.Sprint(e.Previous), fmt.Sprint(e.Version)
		}
	}
	return "", ""
}
