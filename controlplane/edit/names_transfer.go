package edit

import (
	"context"
	"errors"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/controlplane/ownership"
	"github.com/guardyn-edge/guardyn/zone"
)

// A TransferChecker refuses a transfer after which nodes would deny the zone an origin or a directory.
type TransferChecker interface {
	CheckTransfer(ctx context.Context, from string, to model.Workspace, readSaved func() (*zone.Zone, error)) error
}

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
	readSaved := func() (*zone.Zone, error) { return s.savedConfig(ctx, c) }
	if err := s.grants.CheckTransfer(ctx, c.Workspace, target, readSaved); err != nil {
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

func (s *Names) savedConfig(ctx context.Context, c ownership.Claim) (*zone.Zone, error) {
	content, err := s.zones.store.ReadZone(ctx, c.Workspace, c.Zone)
	if err != nil {
		return nil, err
	}
	file, err := SavedZone(model.ZoneRow{ID: c.Zone, Name: c.Name}, content)
	if err != nil {
		return nil, err
	}
	return file.Config()
}
