package edit

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
	"github.com/guardyn-edge/guardyn/internal/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/internal/protocol/origingrant"
)

// Transfer moves a zone to the workspace to. from may be empty if the zone is verified or only one
// workspace has it. The caller must be an operator.
func (s *Names) Transfer(ctx context.Context, p model.Principal, name, from, to string) (ownership.Claim, error) {
	c, err := s.anyones(ctx, p, name, from, savedZone)
	if err != nil {
		return c, err
	}
	target, err := s.workspaces.Find(ctx, to)
	if err != nil || target.ID == c.Workspace {
		return c, err
	}
	if err := s.checkOrigins(ctx, c, target); err != nil {
		return c, err
	}
	out, in := s.audit.Entry(p, c.Workspace, "zone.transfer", c.Name.String()), s.audit.Entry(p, target.ID, "zone.transfer", c.Name.String())
	out.Detail = model.AuditDetail(map[string]any{model.DetailZoneID: string(c.Zone), "from": c.WorkspaceName, "to": target.Name})
	in.Detail = out.Detail
	switch err := s.store.Transfer(ctx, c, target.ID, out, in); {
	case errors.Is(err, ownership.ErrSameName):
		return c, model.Malformed(c.Name.String(), "", "zone_taken", "%v", err)
	case err != nil:
		return c, refusal(p, c, err)
	}
	c.Workspace, c.WorkspaceName, c.State = target.ID, target.Name, ownership.Verified
	return c, nil
}

// checkOrigins refuses a transfer after which nodes would stop connecting to an origin of the zone.
func (s *Names) checkOrigins(ctx context.Context, c ownership.Claim, to model.Workspace) error {
	grants, err := s.grants(ctx)
	if err != nil || len(grants) == 0 {
		return err
	}
	content, err := s.zones.store.ReadZone(ctx, c.Workspace, c.Zone)
	if err != nil {
		return err
	}
	file, err := SavedZone(model.ZoneRow{ID: c.Zone, Name: c.Name}, content)
	if err != nil {
		return err
	}
	z, err := file.Config()
	if err != nil {
		return err
	}
	for _, o := range origingrant.PrivateOrigins(z) {
		if grants.Denies(o.Addr, to.ID) && !grants.Denies(o.Addr, c.Workspace) {
			return model.Malformed(c.Name.String(), o.Object, "origin_not_granted",
				"origin %s is not granted to workspace %s, so the transfer would cut it off; run gdn origin-grant add first", o.Endpoint, to.Name)
		}
	}
	return nil
}
