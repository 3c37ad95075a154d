package console

import (
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console/form"
)

func listOriginGrants(r *request) error {
	var in client.NewOriginGrant
	f := form.New("grant", "Grant range",
		form.Bind("range", "Range", &in.Range).Require().Stretch().Example("10.1.0.0/16"),
		form.Bind("workspaces", "Workspaces", &in.Workspaces).Require().Hint("One name on each line."))
	if r.submit(f, func() error {
		_, err := r.api.GrantOrigins(r.ctx, in)
		return placeError(f, err, map[string]string{"range_invalid": "range", "not_found": "workspaces"})
	}) {
		return r.redirect(r.self(), "The range is granted.")
	}
	if r.act("delete", func() error {
		_, err := r.api.RevokeOrigins(r.ctx, client.OriginRevocation{Range: r.PostForm.Get("range"), Workspace: r.PostForm.Get("workspace")})
		return err
	}) {
		return r.redirect(r.self(), "The grant is revoked.")
	}
	all, err := r.api.OriginGrants(r.ctx)
	if err != nil {
		return err
	}
	return r.page("Origin grants", originGrantsPage(r, f, all))
}
