package console

import (
	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/console/form"
)

// listClaims lists unverified zones and reserved names. Operators also approve and transfer zones here.
func listClaims(r *request) error {
	var (
		claim    *client.Claim
		zoneName string
		move     client.Transfer
	)
	name := r.PostForm.Get("name")
	f := form.New("transfer", "Transfer zone",
		form.Bind("zone", "Zone", &zoneName).Require().Example("example.com"),
		form.Bind("to", "Receiving workspace", &move.To).Require(),
		form.Bind("from", "Current workspace", &move.From).Hint("Needed only if several workspaces have an unverified zone of this name."))
	switch {
	case r.act("release", func() (err error) { claim, err = r.api.ReleaseName(r.ctx, name); return err }):
		return r.redirect(r.self(), claim.Name+" is no longer reserved.")
	case r.act("approve", func() (err error) {
		claim, err = r.api.ApproveZone(r.ctx, name, client.Approval{Workspace: r.PostForm.Get("workspace")})
		return err
	}), r.submit(f, func() (err error) { claim, err = r.api.TransferZone(r.ctx, zoneName, move); return err }):
		return r.redirect(r.self(), claim.Name+" belongs to workspace "+claim.Workspace+".")
	}
	claims, err := r.api.Claims(r.ctx, r.pageOptions())
	if err != nil {
		return err
	}
	return r.page("Domain ownership", claimsPage(r, claims, f))
}
