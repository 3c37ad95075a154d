package api

import (
	"cmp"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/timeline"
)

func (h *Handler) timelineRoutes() []*route {
	return []*route{
		read(route{
			pattern: "/v1/timeline", access: forUsers, role: "viewer", scope: scopeStatus, slow: true,
			query:   []string{"zone", "open", "accepted", "runs", "entry", "limit", "cursor"},
			summary: "List the changes, versions and rollbacks of a zone, or the changes of all zones, newest first",
		}, h.timeline),
	}
}

func (h *Handler) timeline(c *call) (none client.Page[client.TimelineEntry], _ error) {
	page, err := c.page()
	if err != nil {
		return none, err
	}
	open, err := c.flag("open")
	if err != nil {
		return none, err
	}
	if id, ok := c.args["entry"]; ok {
		e, err := h.plane.Timeline().Entry(c.r.Context(), c.principal, c.args["zone"], id)
		if err != nil {
			return none, err
		}
		return client.Page[client.TimelineEntry]{Items: []client.TimelineEntry{timelineEntryOf(e)}}, nil
	}
	accepted, err := c.flag("accepted")
	if err != nil {
		return none, err
	}
	if accepted {
		l, err := h.plane.Timeline().Accepted(c.r.Context(), c.principal, c.args["zone"], page)
		return pageOf(model.Listing[*timeline.Entry]{Items: l}, timelineEntryOf), err
	}
	runs, err := c.flag("runs")
	if err != nil {
		return none, err
	}
	l, err := h.plane.Timeline().List(c.r.Context(), c.principal, timeline.Query{Zone: c.args["zone"], Open: open, Runs: runs}, page)
	return pageOf(l, timelineEntryOf), err
}

func timelineEntryOf(e *timeline.Entry) client.TimelineEntry {
	out := client.TimelineEntry{
		ID: e.ID, Source: string(e.Source), Action: e.Action, Summary: e.Summary, Author: e.Author, Message: e.Message, At: e.At.UTC(),
		State: string(e.State), Undone: e.Undone, CanUndo: e.CanUndo, Rollout: string(e.Rollout), Change: changeOf(e.Change),
		Version: e.Version, Previous: e.Previous, Restores: e.Restores, Live: e.Live, Pruned: e.Pruned, Diff: e.Zones, NoDiff: e.NoDiff,
		Editors: e.Editors, Zone: e.Zone.String(), Accepted: e.Accepted, Predicted: e.Predicted, Conflict: e.Conflict,
		BuiltAt: utc(e.BuiltAt), DNSOnly: e.Reach.DNSOnly, Hosts: e.Reach.Hosts, AcceptedEffects: e.AcceptedEffects, Undoes: e.Undoes,
		Names: (*client.TimelineNames)(e.Reach.Names),
	}
	if u := e.UndoneBy; u != nil {
		out.UndoneBy = &client.TimelineUndo{ID: u.ID, Author: u.Author, Reason: u.Message, At: cmp.Or(u.BuiltAt, u.At).UTC()}
	}
	if out.Change != nil {
		out.State = out.Change.State
	}
	return out
}
