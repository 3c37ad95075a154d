package console

import (
	"net/http"

	"github.com/guardyn-edge/guardyn/api/client"
)

// hasInvitations reports whether to offer the Invitations page. A failure only hides the link.
func (r *request) hasInvitations() bool {
	if r.user.Delegated || r.user.Scope != nil {
		return false
	}
	page, err := r.api.Invitations(r.ctx, client.PageOptions{Limit: 1})
	return err == nil && len(page.Items) > 0
}

func listInvitations(r *request) error {
	workspace := r.PostForm.Get("workspace")
	if r.act("accept", func() error { _, err := r.api.AcceptInvitation(r.ctx, workspace); return err }) {
		return r.redirect(r.self(), "You are now a member.")
	}
	if r.act("delete", func() error { return r.api.DeclineInvitation(r.ctx, workspace) }) {
		return r.redirect(r.self(), "The invitation is declined.")
	}
	page, err := r.api.Invitations(r.ctx, r.pageOptions())
	if isStatus(err, http.StatusForbidden) {
		return r.page("Invitations", invitationsPage(r, nil))
	} else if err != nil {
		return err
	}
	return r.page("Invitations", invitationsPage(r, page))
}
