package fleetcmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/cmdutil"
	"github.com/guardyn-edge/guardyn/cmd/gdn/cli/publishcmd"
	"github.com/guardyn-edge/guardyn/cmd/gdn/inspect/describe"
	"github.com/guardyn-edge/guardyn/internal/text/safetext"
	"github.com/guardyn-edge/guardyn/internal/text/shortid"
)

func (a *Commands) timeline(ctx context.Context, c *client.Client, zone string, limit int) error {
	entries, err := cmdutil.Collect(ctx, limit, func(ctx context.Context, o client.PageOptions) (*client.Page[client.TimelineEntry], error) {
		// The control plane generates a summary for each entry, so request no more than are printed.
		if limit > 0 {
			o.Limit = min(limit, o.Limit)
		}
		return c.Timeline(ctx, client.TimelineOptions{PageOptions: o, Zone: zone, Runs: a.joinsRuns(limit)})
	})
	if err != nil {
		return err
	}
	t := &cmdutil.Table{Head: []string{"VERSION", "CREATED", "CHANGE", "STATE", "ID", "BY", "SUMMARY"}}
	for _, e := range entries {
		version := ""
		if e.Version != 0 {
			version = versionCell(e.Version, e.Live, e.Pruned)
		}
		summary := e.Summary
		if e.Message != "" {
			summary += " (" + e.Message + ")"
		}
		if describe.HasOtherEditors(&e) {
			summary += ", edited by " + cmdutil.Join(e.Editors)
		}
		t.Row(version, cmdutil.Moment(e.At), entryAction(e), publishcmd.StateText(describe.EntryState(&e)), shortid.Of(e.ID), e.Author, summary)
	}
	return a.PrintTable(t, entries)
}

func entryAction(e client.TimelineEntry) string {
	switch {
	case e.Undoes != 0:
		return fmt.Sprintf("undo of v%d", e.Undoes)
	case e.Restores != 0:
		return fmt.Sprintf("rollback to v%d", e.Restores)
	case e.Change != nil && e.Change.Reverts != "":
		return "undo"
	}
	return e.Action
}

// showEntry prints one entry of a timeline. zone may be empty for a change.
func (a *Commands) showEntry(ctx context.Context, c *client.Client, zone, id string) error {
	page, err := c.Timeline(ctx, client.TimelineOptions{Zone: zone, Entry: id})
	if err != nil {
		return err
	}
	if len(page.Items) != 1 {
		return fmt.Errorf("the control plane returned %d entries for %s", len(page.Items), id)
	}
	e := page.Items[0]
	if a.JSON {
		return a.PrintJSON(e)
	}
	fact := func(name, value string) {
		if value != "" {
			a.Write(fmt.Sprintf("%-9s%s\n", name, safetext.Terminal(value)))
		}
	}
	fact("summary", e.Summary)
	fact("state", publishcmd.StateText(describe.EntryState(&e)))
	if e.Change != nil && e.Change.Reason != nil {
		fact("reason", e.Change.Reason.Message)
	}
	fact("by", e.Author)
	if describe.HasOtherEditors(&e) {
		fact("editors", cmdutil.Join(e.Editors))
	}
	if e.Change != nil {
		fact("with", e.Change.AgreedWith)
	}
	fact("message", e.Message)
	fact("created", cmdutil.Moment(e.At))
	if e.Version != 0 {
		fact("version", versionCell(e.Version, e.Live, e.Pruned))
	}
	fact("no diff", e.NoDiff)
	if e.CanUndo {
		fact("undo", "gdn undo "+shortid.Of(e.ID))
	}
	if len(e.Diff) == 0 {
		return nil
	}
	a.Write("\n")
	var p client.Plan
	p.Zones = e.Diff
	return a.PrintDetails(&p)
}

// zoneVersions lists the versions that changed a zone. Scripts rely on its JSON.
func (a *Commands) zoneVersions(ctx context.Context, c *client.Client, zone string, limit int) error {
	who, err := c.Whoami(ctx)
	if err != nil {
		return err
	}
	versions, err := cmdutil.Collect(ctx, limit, func(ctx context.Context, o client.PageOptions) (*client.Page[client.ZoneVersion], error) {
		return c.ZoneHistory(ctx, zone, who.Operator, o)
	})
	if err != nil {
		return err
	}
	t := &cmdutil.Table{Head: []string{"VERSION", "CREATED", "CHANGE", "BY", "MESSAGE"}}
	for _, v := range versions {
		change := v.Action
		if v.RestoredFrom != 0 {
			change = fmt.Sprintf("rollback to v%d", cmp.Or(v.ContentFrom, v.RestoredFrom))
		}
		if !v.Activated {
			change += " (never live)"
		}
		t.Row(versionCell(v.Version, v.Live, v.Pruned), cmdutil.Moment(v.CreatedAt), change, v.CreatedBy, v.Message)
	}
	return a.PrintTable(t, versions)
}
