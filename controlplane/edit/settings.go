package edit

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/guardyn-edge/guardyn/controlplane/model"
	"github.com/guardyn-edge/guardyn/zone"
	"github.com/guardyn-edge/guardyn/zone/kinds"
)

// PatchSettings updates individual settings from text values, as parsed by zone.Settings.Set. It
// reports all invalid keys and values together. It returns ErrConflict unless ifRevision is Any or
// the current revision, which may be Absent. It requires the editor role.
func (s *Zones) PatchSettings(ctx context.Context, p model.Principal, ref string, set map[string]string, ifRevision int64) (Object[zone.Settings], error) {
	z, err := s.resolver.ZoneFor(ctx, p, model.RoleEditor, ref)
	if err != nil {
		return Object[zone.Settings]{}, err
	}
	settings := ObjectsOf(s, kinds.Settings)
	for range editAttempts {
		have, err := settings.stored(ctx, p.Workspace, z, kinds.SingletonName)
		if err != nil {
			return Object[zone.Settings]{}, err
		}
		if ifRevision != model.Any && ifRevision != have.Revision {
			return Object[zone.Settings]{}, fmt.Errorf("settings of %s: %w", z.Name, model.ErrConflict)
		}
		if err := setAll(z.Name, &have.Value, set); err != nil {
			return Object[zone.Settings]{}, err
		}
		// ErrExists also indicates a concurrent edit, when the settings are first created.
		out, err := settings.put(ctx, p, z, kinds.SingletonName, have.Value, have.Revision)
		if !errors.Is(err, model.ErrConflict) && !errors.Is(err, model.ErrExists) {
			return out, err
		}
	}
	return Object[zone.Settings]{}, fmt.Errorf("settings of %s: %w on all %d attempts; try again", z.Name, model.ErrConflict, editAttempts)
}

// setAll applies the settings in key order and reports every failure.
func setAll(zn zone.Name, settings *zone.Settings, set map[string]string) error {
	if len(set) == 0 {
		return model.Malformed(zn.String(), "settings", "settings_empty", "name at least one setting, as KEY=VALUE")
	}
	var problems []model.Problem
	for _, key := range slices.Sorted(maps.Keys(set)) {
		err := settings.Set(key, set[key])
		if inner := errors.Unwrap(err); inner != nil {
			err = inner // drop the key prefix; Object already has it
		}
		for _, e := range kinds.Unjoin(err) {
			problems = append(problems, model.Problem{
				Zone: zn.String(), Object: "setting " + key, Code: "setting_invalid", Message: e.Error(),
			})
		}
	}
	if problems != nil {
		return &model.ProblemsError{Problems: problems}
	}
	return nil
}
