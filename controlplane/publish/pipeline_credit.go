package publish

import (
	"context"
	"slices"
	"strings"

	"github.com/guardyn-edge/guardyn/controlplane/change"
	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/snapshot"
	"github.com/guardyn-edge/guardyn/zone"
)

// credit records the editors of c's zones, and describes the publication in the audit log of each zone's
// workspace. The platform's own entry can name other workspaces.
func (s *pipeline) credit(ctx context.Context, c *candidate) error {
	credits := &c.record.Credits
	*credits = model.Credits{Drafts: map[zone.ID][]model.Draft{}, Checked: c.rejections.Checked}
	planned := make(map[zone.ID]snapshot.ZoneChange, len(c.Plan.Zones))
	ids := make([]zone.ID, len(c.Plan.Zones))
	for i, z := range c.Plan.Zones {
		planned[z.ID], ids[i] = z, z.ID
	}
	recalled := s.recallHarm(ctx, c)
	for _, queued := range c.changes {
		if queued.Author.Key != nil { // it has its own entry, and no person
			continue
		}
		for i, ref := range queued.Zones {
			content := queued.Content.Zones[i]
			if content.Draft != nil {
				d := *content.Draft
				d.Publisher = queued.Author.String()
				credits.Drafts[ref.ID] = append(credits.Drafts[ref.ID], d)
			}
			if z, changed := planned[ref.ID]; changed {
				detail := changeDetail(queued, content)
				c.addAccepted(detail, z, queued, recalled)
				credits.Audit = append(credits.Audit, s.zoneEntry(c, queued.Author.Principal(), ref, detail))
			}
		}
	}
	if len(c.changes) > 0 {
		return nil
	}
	for id, d := range c.drafts {
		d.Publisher = model.Actor(c.author)
		credits.Drafts[id] = []model.Draft{d}
	}
	owners, err := s.store.ZoneOwners(ctx, ids)
	for _, z := range c.Plan.Zones {
		if ws := owners[z.ID]; ws != "" {
			detail := map[string]any{"edited_by": editorList(c.drafts[z.ID].Editors)}
			c.addAccepted(detail, z, nil, recalled)
			credits.Audit = append(credits.Audit, s.zoneEntry(c, c.author, change.ZoneRef{ID: z.ID, Name: z.Name, Workspace: ws}, detail))
		}
	}
	return err
}

// changeDetail describes one zone of a change to the members of its workspace.
func changeDetail(c *change.Change, content change.ZoneContent) map[string]any {
	detail := map[string]any{"change": c.ID, "undoes": c.Reverts, "agreed_with": c.AgreedWith, "reason": change.HarmOf(content)}
	if !c.Confidential() {
		detail["message"] = c.Message
	}
	switch {
	case content.Draft != nil:
		detail["edited_by"] = editorList(content.Draft.Editors)
	case c.Kind == change.KindOps:
		detail["edited_by"] = c.Author.String()
	}
	return detail
}

func editorList(editors []string) string {
	return strings.Join(slices.Compact(slices.Clone(editors)), ", ")
}

func (s *pipeline) zoneEntry(c *candidate, by model.Principal, ref change.ZoneRef, detail map[string]any) model.AuditEntry {
	action := model.ActionZonePublish
	if c.rollback {
		action = model.ActionZoneRollback
	}
	a := s.audit.Entry(by, ref.Workspace, action, ref.Name.String())
	detail["version"] = c.Row.Version
	a.Detail = model.AuditDetail(detail)
	return a
}
