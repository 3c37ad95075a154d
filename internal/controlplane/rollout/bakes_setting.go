package rollout

import (
	"context"

	"github.com/guardyn-edge/guardyn/internal/controlplane/model"
)

// A HarmAction is a value of the cluster setting on_bake_harm. It says what the safe path's own bakes do
// about harm once their change has been reported as live.
type HarmAction string

// The values of on_bake_harm.
const (
	Warn     HarmAction = "warn"
	RollBack HarmAction = "rollback"
)

// HarmActionStore holds the cluster setting on_bake_harm.
type HarmActionStore interface {
	HarmAction(ctx context.Context) (HarmAction, error)
	SetHarmAction(ctx context.Context, action HarmAction, a model.AuditEntry) error
}

// ParseHarmAction parses a value of the setting. The empty one selects the default.
func ParseHarmAction(text string) (HarmAction, error) {
	switch HarmAction(text) {
	case "", Warn:
		return Warn, nil
	case RollBack:
		return RollBack, nil
	}
	return "", model.Malformed("", "on_bake_harm", "on_bake_harm_invalid", "invalid on_bake_harm %.140q: want warn or rollback", text)
}

// HarmAction returns the setting. It checks no permission.
func (s *Settings) HarmAction(ctx context.Context) (HarmAction, error) {
	return s.bakeHarm.HarmAction(ctx)
}

// SetHarmAction changes the setting for later publications (operator). A running bake does what its
// author was told.
func (s *Settings) SetHarmAction(ctx context.Context, p model.Principal, text string) error {
	if err := model.RequireOperator(p); err != nil {
		return err
	}
	action, err := ParseHarmAction(text)
	if err != nil {
		return err
	}
	a := s.audit.Entry(p, "", "cluster.on_bake_harm", "cluster")
	a.Detail = model.AuditDetail(map[string]any{"on_bake_harm": string(action)})
	return s.bakeHarm.SetHarmAction(ctx, action, a)
}
