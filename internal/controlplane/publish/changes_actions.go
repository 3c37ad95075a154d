package publish

import (
	"slices"

	"github.com/guardyn-edge/guardyn/internal/controlplane/change"
	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// mayCancel reports whether p, who may see c, has the right that Changes.Cancel describes.
func mayCancel(p model.Principal, c *change.Change) bool {
	own := c.Author.UserID == p.UserID && (p.Scope == nil || c.Author.TokenID == p.TokenID)
	asAdmin := p.Scope == nil && model.Require(p, model.RoleAdmin) == nil
	return p.Operator || !c.Author.Operator && !c.Urgent && (own || asAdmin)
}

// CanCancel reports whether to offer p to cancel the change.
func (v ChangeView) CanCancel(p model.Principal) bool {
	return v.State == change.Queued && model.ScopeAllows(p.Scope, model.TokenPublishRecords) && mayCancel(p, v.Change)
}

// CanRevert reports whether to offer p to revert the change, whose content must be loaded. A later
// edit of the same item can still prevent it.
func (v ChangeView) CanRevert(p model.Principal) bool {
	irreversible := func(z change.ZoneContent) bool {
		return z.Add || z.Remove || slices.ContainsFunc(z.Edits, func(e change.Edit) bool { return mayChangeItem(p, e.Item) != nil })
	}
	return v.State == change.Published && !v.Undone && v.Kind != change.KindRollback &&
		(p.Operator || model.Require(p, model.RoleEditor) == nil) && ChangeOptions{}.check(p) == nil &&
		!slices.ContainsFunc(v.Content.Zones, irreversible)
}
